#!/usr/bin/env bash
# The commit that a build names (src/package/Commit.cmake), and packaging/release, in a repository
# that has only the files which they need.
set -eu
top=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE
export HOME=$work GIT_CONFIG_NOSYSTEM=1 GIT_{AUTHOR,COMMITTER}_{NAME=test,EMAIL=test@example.org}
mkdir "$work/tree"
(cd "$top" && cp -R --parents .gitattributes .gitignore include/cairn/version.h src/package/Commit.cmake \
    packaging/{release,conda,spack,easybuild} README.md "$work/tree")
cd "$work/tree"
# This test may itself run in an unpacked archive.
sed -i -E "s/^(set\(archived )\"[0-9a-f]+\"/\1\"\$Format:%H\$\"/" src/package/Commit.cmake
git init -q && git add -A && git commit -qm first
commit=$(git rev-parse HEAD | cut -c 1-12)

fail() {
    echo "FAILED: $*"
    exit 1
}

# names TREE COMMIT WHAT
names() {
    cmake -DSOURCE="$1" -DTO="$work/commit.c" -P "$1/src/package/Commit.cmake"
    grep -qF "\"$2\"" "$work/commit.c" || fail "$3: not $2, but $(cat "$work/commit.c")"
}

# refuses TEXT ARGUMENT
refuses() {
    ! packaging/release "$2" 2>"$work/err" || fail "$2 was accepted"
    grep -qF "$1" "$work/err" || fail "$2: $(cat "$work/err")"
}

names "$PWD" "$commit" "a clone"
touch -d @1 "$work/commit.c"
echo >>README.md && touch notes
names "$PWD" "$commit" "changes that are not compiled"
[ "$(stat -c %Y "$work/commit.c")" -eq 1 ] || fail "the same commit would be compiled again"
refuses 'commit them first' https://example.org
git checkout -q README.md
touch src/new.c
names "$PWD" "$commit-dirty" "a new source"
rm src/new.c
echo >>include/cairn/version.h
names "$PWD" "$commit-dirty" "a changed source"
git checkout -q include
mkdir vendored && cp -R src vendored
GIT_DIR=$PWD/.git names "$PWD/vendored" unknown "a copy in another repository"

refuses 'a URL' example.org
refuses 'a URL' 'https://example.org/a&b'
refuses "the archive's name" https://example.org/v1.tar.gz
git diff --quiet || fail "a refused call has changed the recipes"
packaging/release https://example.org/old >/dev/null
packaging/release https://example.org/new/ https://example.org/home >/dev/null
archive=$(echo build/cairn-*.tar.gz)
for recipe in packaging/conda/recipe.yaml packaging/easybuild/*.eb packaging/spack/*/*/packages/cairn/package.py; do
    for text in "$(sha256sum "$archive" | cut -d ' ' -f 1)" https://example.org/{new,home}; do
        [ "$(grep -cF "$text" "$recipe")" -eq 1 ] || fail "$recipe does not have $text once"
    done
    ! grep -E 'example.org/old|new//|^  path:' "$recipe" || fail "$recipe has another source too"
done

git commit -qam second
tar -xzf "$archive"
names "$PWD/$(basename "$archive" .tar.gz)" "$commit" "an archive, unpacked in another repository"
