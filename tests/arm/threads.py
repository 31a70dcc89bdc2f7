"""Threads that hash, sleep and wait for each other. The file `progress` gets a line each round."""
import hashlib
import queue
import threading
import time

ROUNDS = 400


def work(number: int, tasks: queue.Queue, results: queue.Queue) -> None:
    for seed in iter(tasks.get, None):
        time.sleep(0.002 * number)
        results.put(hashlib.pbkdf2_hmac("sha256", seed, bytes([number]), 200))


def main() -> None:
    results: queue.Queue = queue.Queue()
    inboxes: list[queue.Queue] = [queue.Queue() for _ in range(4)]
    threads = [threading.Thread(target=work, args=(i, inbox, results)) for i, inbox in enumerate(inboxes)]
    state = b""
    for thread in threads:
        thread.start()
    with open("progress", "w", buffering=1, encoding="ascii") as progress:
        for _ in range(ROUNDS):
            for inbox in inboxes:
                inbox.put(state)
            state = hashlib.sha256(b"".join(sorted(results.get() for _ in inboxes))).digest()
            print(state.hex(), file=progress)
    for inbox, thread in zip(inboxes, threads):
        inbox.put(None)
        thread.join()
    print(state.hex())


main()
