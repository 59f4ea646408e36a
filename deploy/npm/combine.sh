#!/bin/sh
# Combines the npm packages of several platforms into one for all: combine.sh OUTPUT PACKAGE...
set -eu
output=$1
shift
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
for file in "$@"; do
    tar -xzf "$file" -C "$folder"
done
(cd "$folder/package" && npm pkg delete os cpu)
tar -czf "$output" -C "$folder" package
