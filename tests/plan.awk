# The decisions of tests/plan, which gives it four files: the recorded times, the tests, the changed
# files, and what each test covers. A part is a set of tests that one machine runs.

function has(name, label) {
    return index("," labels[name] ",", "," label ",") > 0
}

function declare(name, its_lane, its_labels, its_seconds) {
    names[++count] = name
    lane[name] = its_lane
    labels[name] = its_labels
    seconds[name] = its_seconds
}

function is_in_suite(name) {
    if (has(name, "main") || (has(name, "long") && !long)) return 0
    if (suite == "host") return name != "lint" && !has(name, "basic") && !has(name, "wide") && !has(name, "sites")
    return suite == "all" || has(name, suite)
}

# change(PART, NAME, 1) puts a test into a part, and -1 takes it out.
function change(part, name, sign,   kind) {
    member[part, name] = sign > 0
    if (sign > 0) added[part, ++size[part]] = name
    else if (added[part, size[part]] == name) size[part]--
    kind = has(name, "alone") ? "alone" : lane[name] == "sites" ? "sites" : "shared"
    sum[part, kind] += sign * seconds[name]
    if (has(name, "cluster") && kind == "shared") sum[part, "cluster"] += sign * seconds[name]
}

function max(a, b) {
    return a > b ? a : b
}

# Estimates how long tests/run takes for a part. Two cores complete about 3.5 recorded seconds in a
# second, since tests also wait. But no test is divided, and clusters run one after the other.
function duration(part,   i, name, shared, sites) {
    shared = max(sum[part, "shared"] / 3.5, sum[part, "cluster"])
    sites = sum[part, "sites"] / 2
    for (i = 1; i <= size[part]; i++) {
        name = added[part, i]
        if (!member[part, name] || has(name, "alone") || has(name, "divisible")) continue
        if (lane[name] == "sites") sites = max(sites, seconds[name])
        else shared = max(shared, seconds[name])
    }
    return shared + sites + sum[part, "alone"]
}

function sort_shortest_first(   i, j, name) {
    for (i = 2; i <= count; i++) {
        name = names[i]
        for (j = i; j > 1 && seconds[names[j - 1]] > seconds[name]; j--) names[j] = names[j - 1]
        names[j] = name
    }
}

# Each test, the longest first, goes to the shard that ends earliest with it.
function divide(   i, part, best, best_duration, with_it) {
    for (i = count; i >= 1; i--) {
        if (!is_in_suite(names[i])) continue
        best = 1
        for (part = 1; part <= shards && shards > 1; part++) {
            change(part, names[i], 1)
            with_it = duration(part)
            change(part, names[i], -1)
            if (part == 1 || with_it < best_duration) { best = part; best_duration = with_it }
        }
        change(best, names[i], 1)
    }
}

# Adds a test in the place of its main form, unless the part would then end after the budget.
function add_if_it_fits(name,   form, before) {
    form = main_form[file[name]]
    before = duration(1)
    change(1, name, 1)
    if (form != "") change(1, form, -1)
    if (duration(1) <= max(budget, before)) return
    change(1, name, -1)
    if (form != "") change(1, form, 1)
    left[name] = 1
}

# The tests whose own scripts have changed are the first to get the budget, and the shortest first.
function choose(   i, name, is_own) {
    for (i = 1; i <= count; i++)
        if (has(names[i], "main") || names[i] == "lint") change(1, names[i], 1)
    for (is_own = 1; is_own >= 0; is_own--) {
        for (i = 1; i <= count; i++) {
            name = names[i]
            if (!(name in affected) || (file[name] in changed) != is_own) continue
            if (has(name, "long")) long_ones = long_ones " " name
            else add_if_it_fits(name)
        }
    }
}

FILENAME == ARGV[1] { recorded[$1] = $2 }

FILENAME == ARGV[2] {
    declare($1, $2 ~ /sites/ ? "sites" : $2 ~ /unit|mpi|cluster/ ? "real" : "simulators", $2,
            $1 in recorded ? recorded[$1] : $2 ~ /long/ ? 600 : $2 ~ /wide|sites|main/ ? 60 : 2)
    file[$1] = $3
    if (has($1, "main")) main_form[$3] = $1
}

# A directory has changed if anything below it has.
FILENAME == ARGV[3] { do changed[$0] = 1; while (sub(/\/[^\/]*$/, "")) }

FILENAME == ARGV[4] && $2 in changed { affected[$1] = 1 }

END {
    # These two only compute, on both cores, so a processor second counts as 1.75 recorded ones.
    # clang-tidy takes 0.35 processor seconds a source, and the other linters 300 together.
    declare("sanitizers", "sanitizers", "wide,divisible", 800)
    declare("lint", "lint", "divisible", int(1.75 * (300 + 0.35 * (suite == "changed" ? sources : 1600))))
    sort_shortest_first()
    if (suite == "changed") choose()
    else divide()
    if (size[shard] == 0) {
        print "tests/plan: no test is chosen" >"/dev/stderr"
        exit 1
    }
    # ./dev has announced the time of the basic suite before the build.
    if (suite != "basic") printf "# This is expected to take %d s.\n", duration(shard)
    if (long_ones != "") print "# Left to ./dev test all long:" long_ones
    for (i = count; i >= 1; i--) {
        name = names[i]
        if (member[shard, name] || name in left) print name in left ? "left" : lane[name], name, seconds[name]
    }
}
