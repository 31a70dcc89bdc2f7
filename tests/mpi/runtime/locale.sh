#!/usr/bin/env bash
# timeout: 60
# A job in a locale with a decimal comma reads CAIRN_INTERVAL=2.5 and the other numbers of its
# environment as they are written.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

mkdir "$room/locales"
localedef -i de_DE -f UTF-8 "$room/locales/de_DE.UTF-8" >"$room/localedef" 2>&1 ||
    skip "no locale with a decimal comma can be made: $(head -n 1 "$room/localedef")"
run env LOCPATH="$room/locales" LC_ALL=de_DE.UTF-8 CAIRN_LOST_AFTER=2.5 CAIRN_ELECTION=0.25 CAIRN_TERM=7.5 \
    "$cairn" run --quiet -n 2 --dir "$room/dir" --interval 2.5 --wait-timeout 500.5 --kill 1@9000.5 -- "$tools/program_endings" locale
expect_code 0 "a decimal comma"
[ "$(grep -c '^with a decimal comma: 2,5$' "$out")" -eq 2 ] || show=$out fail "the job was not in that locale"
report
