#!/bin/sh
# src/command/client is a library: it does not print, exit, or know exit statuses. It may format
# strings.
# usage: client_silent.sh NM OBJECT ...
set -eu
nm=$1
shift
forbidden='std(out|err)|(__)?v?[fd]?printf(_chk)?|f?put(s|c|char)(_unlocked)?|fwrite(_unlocked)?|perror|error|syslog'
forbidden="$forbidden|v?(warn|err)x?|json_dumpf|_?exit|_Exit|quick_exit|cairn_exit_code|cairn_cli_.*"

"$nm" "$@" | grep -q ' T cairn_client_open$' || { echo "client_silent: these are not the client's files" >&2; exit 1; }
if "$nm" -A -u "$@" | grep -E " ($forbidden)\$" >&2; then
    echo "client_silent: return a cairn_status with a cairn_error instead, and let src/command/cli print it" >&2
    exit 1
fi
echo "$# object files neither print nor exit"
