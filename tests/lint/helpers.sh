#!/bin/sh
# The scripts of real runs have one vocabulary. None of them defines a function that
# tests/mpi/common.sh has, or that a file which it sources has.
# usage: helpers.sh SOURCE_DIR
set -eu
cd "$1"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The shared files call these functions, and a test may have its own.
hooks='clean_up_more describe_hang'
# These tests change what the shared functions do: they find processes on other hosts, or kill a
# program at other moments.
replacements='tests/cluster/mpich_hosts.sh:companion_of tests/cluster/mpich_hosts.sh:keeper_of
    tests/cluster/mpich_hosts.sh:job_processes tests/cluster/torchrun.sh:keeper_of
    tests/mpi/transparent/images/transparent_static_kills.sh:start_for
    tests/mpi/transparent/images/transparent_static_kills.sh:kill_stopped'

# Prints a line for each function of this tree's scripts that is defined a second time.
find_redefinitions() {
    tests/plan sources >"$work/sources"
    grep -rE --include='*.sh' --include='*.bash' '^ *(function +[a-z_0-9]+|[a-z_0-9]+ *\(\) *[{(])' \
        tests/arm tests/basic tests/cluster tests/mpi tests/released tests/sites |
        sed -E 's/: *(function +)?([a-z_0-9]+).*/ \2/' >"$work/functions"
    allowed="$hooks $replacements" awk '
        function compare(file, other,   names, i) {
            split(functions[file], names)
            for (i in names) {
                if (names[i] in allowed || (file ":" names[i]) in allowed || (other ":" names[i]) in allowed) continue
                if ((other, names[i]) in defines) print file ": " names[i] " is also defined in " other
            }
        }
        BEGIN {
            common = "tests/mpi/common.sh"
            split(ENVIRON["allowed"], words)
            for (i in words) allowed[words[i]] = 1
        }
        FILENAME == ARGV[1] { defines[$1, $2] = 1; functions[$1] = functions[$1] " " $2; next }
        { for (i = 1; i < NF; i++) for (j = i + 1; j <= NF; j++) if ($i != common && $j != common) compare($i, $j) }
        END { for (file in functions) if (file != common) compare(file, common) }
    ' "$work/functions" "$work/sources" | sort -u
}

find_redefinitions >"$work/found"
cat "$work/found"
[ ! -s "$work/found" ] || exit 1

# The check itself must notice both kinds of redefinition.
mkdir "$work/tree"
cp --parents tests/plan tests/mpi/common.sh "$work/tree"
cd "$work/tree"
mkdir tests/arm tests/basic tests/cluster tests/released tests/sites
echo 'shared() { :; }' >tests/sites/shared.bash
printf '%s\n' '. "$top/tests/sites/shared.bash"' 'shared() { :; }' 'await() { :; }' >tests/sites/bad.sh
find_redefinitions >"$work/found"
diff - "$work/found" <<'END'
tests/sites/bad.sh: await is also defined in tests/mpi/common.sh
tests/sites/bad.sh: shared is also defined in tests/sites/shared.bash
END
