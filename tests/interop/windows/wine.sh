#!/usr/bin/env bash
# Runs test_windows.py and the README's steps on a Windows binary under Wine: wine.sh BINARY
set -euo pipefail
here=$(dirname "$(realpath "$0")")
scratch=$(mktemp -d)
export WINEPREFIX=$scratch/prefix WINEDEBUG=-all,err+virtual,err+seh LC_ALL=C.UTF-8
export WINEDLLOVERRIDES='mscoree,mshtml=' # or Wine offers to download them
mkdir "$WINEPREFIX"
wineserver --persistent
trap 'wineserver --kill; rm -rf "$scratch"' EXIT
wine wineboot --init

cp "$1" "$scratch/beegate.exe"
x86_64-w64-mingw32-gcc -shared -o "$scratch/bcryptprimitives.dll" "$here/random.c"
TEST_BINARY=$scratch/beegate.exe python3 -B "$here/test_windows.py" --verbose

printf '#!/bin/sh\nexec wine "%s" "$@"\n' "$scratch/beegate.exe" >"$scratch/beegate"
chmod +x "$scratch/beegate"
TEST_BINARY=$scratch/beegate python3 -B "$here/../../guides/run.py" "$here/../../../README.md"
