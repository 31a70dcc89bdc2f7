# shellcheck shell=bash disable=SC2154 # tests/bench/run sets work, dir, rounds and part
# Taking samples and turning them into the rows of a Markdown table.

# The options that `cairn run` gives mpirun on one host. Every direct launch has them too, so that
# neither side of a pair starts or communicates faster because of its launcher.
# shellcheck disable=SC2034 # the parts use it
launch=(mpirun --oversubscribe --bind-to none --mca pml ob1 --mca btl 'self,vader,tcp' --mca plm isolated)

# quietly COMMAND...: its output goes to $work/out and $work/err. A failure ends the benchmarks.
quietly() {
    timeout 600 "$@" >"$work/out" 2>"$work/err" </dev/null && return
    echo "bench: failed: $*" >&2
    tail -n 20 "$work/err" >&2
    exit 1
}

# sampled COMMAND...: a program that prints its own samples (bench.h).
sampled() {
    quietly "$@"
    grep '^SAMPLE' "$work/out"
}

# sample NAME EXPRESSION: awk evaluates the expression.
sample() {
    awk -v name="$1" "BEGIN { printf \"SAMPLE\t%s\t%.9g\n\", name, ($2) }"
}

# timed COMMAND...: the sample "time" is its wall-clock time.
timed() {
    local begun=$EPOCHREALTIME
    quietly "$@"
    sample time "$EPOCHREALTIME - $begun"
}

# cpu_timed COMMAND...: the sample "cpu" is its CPU time.
cpu_timed() {
    local TIMEFORMAT='%U + %S'
    { time quietly "$@" 2>&3; } 3>&2 2>"$work/cpu"
    sample cpu "$(cat "$work/cpu")"
}

# measure FUNCTION [VARIANT...]: in each round, calls the function for each variant, with an empty
# $dir. Every other round reverses the order. A sample is then known as VARIANT:NAME, or as NAME.
measure() {
    local function=$1 variants=("${@:2}") round turn variant
    [ $# -gt 1 ] || variants=('')
    : >"$work/samples"
    for ((round = 0; round < rounds; round++)); do
        for turn in "${!variants[@]}"; do
            variant=${variants[round % 2 == 0 ? turn : -1 - turn]}
            rm -rf "$dir" && mkdir "$dir"
            "$function" "$variant" >"$work/lines"
            sed -n "s/^SAMPLE\t/${variant:+$variant:}/p" "$work/lines" >>"$work/samples"
        done
    done
}

# section TITLE TEXT: begins a table. The text says what the baseline is.
section() {
    printf '\n### %s (`%s`)\n\n' "$1" "$part"
    tr -s ' \n' ' ' <<<"$2" | fmt -w 100 -g 100
    printf '\n| what | Cairn | baseline | ratio | quartiles | goal | |\n|---|---|---|---|---|---|---|\n'
}

# not_measured WHAT WHY
not_measured() {
    echo "| $1 | not measured: $2 | | | | | |"
}

# row WHAT UNIT GOAL SAMPLE [BASELINE]: GOAL is "<=X", ">=X" or "none", and applies to the ratio, or
# without a baseline to the sample itself. With worst=yes the largest sample counts, not the median.
row() {
    awk -F'\t' -v what="$1" -v unit="$2" -v goal="$3" -v ours="$4" -v theirs="${5-}" -v worst="${worst-}" '
        function quantile(values, share,   i, j, held) {
            for (i = 2; i <= count; i++)
                for (j = i; j > 1 && values[j] < values[j - 1]; j--) {
                    held = values[j]; values[j] = values[j - 1]; values[j - 1] = held
                }
            return values[int((count - 1) * share + 0.5) + 1]
        }
        function with_unit(x) {
            if (unit == "s" && x < 0.1)
                return x < 1e-3 ? sprintf("%.3g us", x * 1e6) : sprintf("%.3g ms", x * 1e3)
            if (x >= 999.5e6) return sprintf("%.3g G%s", x / 1e9, unit)
            if (x >= 999.5e3) return sprintf("%.3g M%s", x / 1e6, unit)
            return x >= 999.5 ? sprintf("%.3g k%s", x / 1e3, unit) : sprintf("%.3g%s", x, unit == "" ? "" : " " unit)
        }
        function shown(x) { return theirs == "" ? with_unit(x) : sprintf("%.3g", x) }
        $1 == ours { mine[++count] = $2 + 0 }
        $1 == theirs { base[++bases] = $2 + 0 }
        END {
            if (count == 0 || (theirs != "" && bases != count)) {
                printf "bench: %s: %d samples and %d of the baseline\n", what, count, bases >"/dev/stderr"
                exit 1
            }
            for (i = 1; i <= count; i++) judged[i] = theirs == "" ? mine[i] : mine[i] / base[i]
            result = quantile(judged, worst ? 1 : 0.5)
            if (goal != "none") {
                limit = substr(goal, 3) + 0
                verdict = (goal ~ /^</ ? result <= limit : result >= limit) ? "met " : "**missed** "
                goal = (goal ~ /^</ ? "at most " : "at least ") shown(limit)
            }
            printf "| %s | %s | %s | %s | %s to %s | %s | %s|\n", what, with_unit(quantile(mine, worst ? 1 : 0.5)),
                theirs == "" ? "none" : with_unit(quantile(base, 0.5)), theirs == "" ? "-" : shown(result),
                shown(quantile(judged, 0.25)), shown(quantile(judged, 0.75)), goal, verdict
        }' "$work/samples"
}
