/* The measured speed-ups beside both laws, as an SVG. */
#include "extras/viewers/cli/scale/scale.h"

#include <math.h>

#define WIDTH  640.0
#define HEIGHT 440.0
#define LEFT   56.0
#define RIGHT  16.0
#define TOP    16.0
#define BOTTOM 44.0
#define STEPS  100 /* of a curve */

typedef struct axes {
    double processes, speedup; /* at the ends */
} axes;

static double x_of(const axes *a, double processes)
{
    return LEFT + (WIDTH - LEFT - RIGHT) * processes / a->processes;
}

static double y_of(const axes *a, double speedup)
{
    return HEIGHT - BOTTOM - (HEIGHT - TOP - BOTTOM) * speedup / a->speedup;
}

/* 1, 2 or 5 times a power of ten, so that at most eight are written. */
static double step_of(double end)
{
    static const double steps[] = {1, 2, 5, 10};
    double power = pow(10, floor(log10(end / 8)));

    for (int i = 0; i < 3; i++) {
        if (end / (steps[i] * power) <= 8 && steps[i] * power >= 1) {
            return steps[i] * power;
        }
    }
    return fmax(1, 10 * power);
}

static void draw_axes(const axes *a, FILE *out)
{
    double step = step_of(a->processes);

    for (int i = 0; i * step <= a->processes; i++) {
        double p = i * step;

        fprintf(out,
                "<path class=\"grid\" d=\"M%.1f %.1fV%.1f\"/><text x=\"%.1f\" y=\"%.1f\" class=\"middle\">%g</text>\n",
                x_of(a, p), TOP, HEIGHT - BOTTOM, x_of(a, p), HEIGHT - BOTTOM + 16, p);
    }
    step = step_of(a->speedup);
    for (int i = 0; i * step <= a->speedup; i++) {
        double s = i * step;

        fprintf(out,
                "<path class=\"grid\" d=\"M%.1f %.1fH%.1f\"/><text x=\"%.1f\" y=\"%.1f\" class=\"end\">%g</text>\n",
                LEFT, y_of(a, s), WIDTH - RIGHT, LEFT - 6, y_of(a, s) + 4, s);
    }
    fprintf(out, "<text x=\"%.1f\" y=\"%.1f\" class=\"middle\">processes</text>\n", (LEFT + WIDTH - RIGHT) / 2,
            HEIGHT - 8);
    fprintf(out, "<text transform=\"translate(16 %.1f) rotate(-90)\" class=\"middle\">speed-up</text>\n", HEIGHT / 2);
}

static double ideal(double serial, double processes)
{
    (void)serial;
    return processes;
}

static void draw_law(const axes *a, double serial, double (*law)(double, double), const char *name, int row, FILE *out)
{
    fprintf(out, "<path class=\"%s\" d=\"M", name);
    for (int i = 0; i <= STEPS; i++) {
        double p = 1 + (a->processes - 1) * i / STEPS;

        fprintf(out, "%s%.1f %.1f", i > 0 ? "L" : "", x_of(a, p), y_of(a, law(serial, p)));
    }
    fprintf(out, "\"/>\n<path class=\"%s\" d=\"M%.1f %.1fh24\"/><text x=\"%.1f\" y=\"%.1f\">%s</text>\n", name,
            LEFT + 12, TOP + 14 + 18 * row, LEFT + 42, TOP + 18 + 18 * row, name);
}

static void draw_points(const axes *a, const scale_sweep *sweep, FILE *out)
{
    for (uint32_t i = 0; i < sweep->options->count; i++) {
        const scale_point *point = &sweep->points[i];
        const scale_times *t = &point->times;
        double x = x_of(a, t->processes);
        double middle = point->speedup.value;

        if (!isfinite(middle)) {
            continue;
        }
        fprintf(out, "<g class=\"%s\"><title>%u processes: %.2f</title>",
                scale_shares_cores(point) ? "shared" : "measured", t->processes, middle);
        fprintf(out, "<path d=\"M%.1f %.1fV%.1f\"/><circle cx=\"%.1f\" cy=\"%.1f\" r=\"4\"/></g>\n", x,
                y_of(a, fmin(point->speedup.low, middle)), y_of(a, fmax(point->speedup.high, middle)), x,
                y_of(a, middle));
    }
}

void scale_draw(const scale_sweep *sweep, FILE *out)
{
    static const char style[] =
        "text{font:12px sans-serif;fill:#333}.middle{text-anchor:middle}.end{text-anchor:end}path{fill:none}"
        ".grid{stroke:#e4e4e4}.ideal{stroke:#999;stroke-dasharray:4 4}.Amdahl{stroke:#1f6fb4;stroke-width:2}"
        ".Gustafson{stroke:#d9730d;stroke-width:2}.measured{stroke:#000}.shared{stroke:#999;fill:#999}";
    const scale_times *last = &sweep->points[sweep->options->count - 1].times;
    axes a = {last->processes, last->processes};
    double serial = fmin(fmax(sweep->fit.serial.value, 0), 1);

    for (uint32_t i = 0; i < sweep->options->count; i++) { /* faster than ideal happens */
        const scale_share *speedup = &sweep->points[i].speedup;

        a.speedup = fmax(a.speedup, fmax(speedup->value, speedup->high));
    }
    fprintf(out,
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %g %g\" width=\"%g\" height=\"%g\">\n"
            "<title>Speed-up</title>\n<style>%s</style>\n<rect width=\"%g\" height=\"%g\" fill=\"#fff\"/>\n",
            WIDTH, HEIGHT, WIDTH, HEIGHT, style, WIDTH, HEIGHT);
    draw_axes(&a, out);
    draw_law(&a, serial, ideal, "ideal", 0, out);
    if (sweep->has_fit) {
        draw_law(&a, serial, scale_gustafson, "Gustafson", 1, out);
        draw_law(&a, serial, scale_amdahl, "Amdahl", 2, out);
    }
    draw_points(&a, sweep, out);
    fprintf(out,
            "<g class=\"measured\"><circle cx=\"%.1f\" cy=\"%.1f\" r=\"4\"/></g><text x=\"%.1f\" "
            "y=\"%.1f\">measured</text>\n",
            LEFT + 24, TOP + 14 + 18 * 3, LEFT + 42, TOP + 18 + 18 * 3);
    fputs("</svg>\n", out);
}
