"""A Python program without MPI: a pool of worker processes, and commands that append to a file."""
import multiprocessing
import subprocess


def residues(factor):
    return sum(i * factor % 7 for i in range(100000))


if __name__ == "__main__":
    with multiprocessing.Pool(2) as pool:
        for step in range(40):
            results = pool.map(residues, range(step, step + 4))
            print(step, results, flush=True)
            subprocess.run(f"echo '{results}' >>log; wc -l log", shell=True, check=True)
