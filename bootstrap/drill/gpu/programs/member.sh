#!/bin/sh
# One member of a sweep. It records when its process began and ended.
set -e
began=$(date +%s.%N)
python3 train.py "$1" "$2/$3" --seed "$3"
echo "$began $(date +%s.%N)" >"$2/$3/times.txt"
