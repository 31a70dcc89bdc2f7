"""Python's process pools with one start method: Pool, ProcessPoolExecutor and a Manager."""
import concurrent.futures
import multiprocessing
import sys


def residues(factor):
    return sum(i * factor % 7 for i in range(40000))


def record(shared, step):
    shared[step] = residues(step)


def answer(pipe):
    """Gets a connection in a message, as a descriptor in transit, and answers through that."""
    while (reply := pipe.recv()) is not None:
        reply.send(residues(reply.recv()))
        reply.close()


def main(context, steps):
    ours, theirs = context.Pipe()
    helper = context.Process(target=answer, args=(theirs,))
    helper.start()
    with context.Manager() as manager, context.Pool(2) as pool:
        with concurrent.futures.ProcessPoolExecutor(1, context) as executor:
            shared = manager.dict()
            for step in range(steps):
                near, far = context.Pipe()
                ours.send(far)
                near.send(step)
                executor.submit(record, shared, step).result()
                print(step, pool.map(residues, range(step, step + 3)), shared[step], near.recv(), flush=True)
                far.close()
    ours.send(None)
    helper.join()


if __name__ == "__main__":
    main(multiprocessing.get_context(sys.argv[1]), int(sys.argv[2]))
