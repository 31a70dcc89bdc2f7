/* A plain MPI program that knows nothing of Cairn: a cluster of stars under its own gravity, by the
 * leapfrog method. It prints the energy, and writes the orbit of one star to a file.
 *
 *   mpicc -O2 nbody.c -o nbody -lm
 *   cairn mpirun -n 4 ./nbody orbit.txt [STEPS] */
#include <mpi.h>

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define STARS     960 /* a multiple of the number of ranks */
#define MASS      (1.0 / STARS)
#define SOFTENING 0.01
#define TIME_STEP 0.002
#define REPORTS   10

static double position[STARS][3], velocity[STARS][3];

/* Accelerates the stars from `first` on for a time, and returns their energy. */
static double kick(int first, int count, double time)
{
    double energy = 0;

    for (int i = first; i < first + count; i++) {
        for (int j = 0; j < STARS; j++) {
            const double d[3] = {position[j][0] - position[i][0], position[j][1] - position[i][1],
                                 position[j][2] - position[i][2]};
            const double inverse = 1 / sqrt((d[0] * d[0]) + (d[1] * d[1]) + (d[2] * d[2]) + SOFTENING);

            for (int k = 0; k < 3; k++) {
                velocity[i][k] += time * MASS * d[k] * inverse * inverse * inverse;
            }
            energy -= i == j ? 0 : MASS * MASS * inverse / 2;
        }
        for (int k = 0; k < 3; k++) {
            energy += MASS * velocity[i][k] * velocity[i][k] / 2;
        }
    }
    return energy;
}

static void drift(int first, int count)
{
    for (int i = first; i < first + count; i++) {
        for (int k = 0; k < 3; k++) {
            position[i][k] += TIME_STEP * velocity[i][k];
        }
    }
    MPI_Allgather(MPI_IN_PLACE, 0, MPI_DATATYPE_NULL, position, 3 * count, MPI_DOUBLE, MPI_COMM_WORLD);
}

/* Fills a cube that rotates slowly. */
static void place_stars(void)
{
    unsigned long long random = 1;

    for (int i = 0; i < STARS; i++) {
        for (int k = 0; k < 3; k++) {
            random = (random * 6364136223846793005ULL) + 1442695040888963407ULL;
            position[i][k] = ((double)(random >> 11) / 0x1p52) - 1;
        }
        velocity[i][0] = -position[i][1] / 2;
        velocity[i][1] = position[i][0] / 2;
    }
}

static void fail(const char *what)
{
    perror(what);
    MPI_Abort(MPI_COMM_WORLD, 1);
    exit(1);
}

int main(int argc, char **argv)
{
    const long steps = argc > 2 ? strtol(argv[2], NULL, 10) : 1000;
    FILE *orbit = NULL;
    int rank;
    int ranks;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    if (argc < 2 || steps < 1 || STARS % ranks != 0) {
        if (rank == 0) {
            (void)fprintf(stderr, "usage: nbody FILE [STEPS], on a number of ranks that divides %d\n", STARS);
        }
        MPI_Finalize();
        return 2;
    }
    if (rank == 0 && (orbit = fopen(argv[1], "w")) == NULL) {
        fail(argv[1]);
    }
    const int count = STARS / ranks;
    place_stars();
    for (long step = 1; step <= steps; step++) {
        double energy = kick(rank * count, count, step == 1 ? TIME_STEP / 2 : TIME_STEP);

        drift(rank * count, count);
        MPI_Allreduce(MPI_IN_PLACE, &energy, 1, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
        if (orbit != NULL &&
            fprintf(orbit, "%ld %.17g %.17g %.17g\n", step, position[0][0], position[0][1], position[0][2]) < 0) {
            fail(argv[1]);
        }
        if (rank == 0 && step * REPORTS / steps != (step - 1) * REPORTS / steps) {
            printf("step %5ld  energy %.9f\n", step, energy);
        }
    }
    if (orbit != NULL && fclose(orbit) != 0) {
        fail(argv[1]);
    }
    MPI_Finalize();
    return 0;
}
