#!/usr/bin/env bash
# The task of every tool. It writes a random word to $CASE/word, counts on standard output until
# the link $CASE.gate exists, and then prints the word from its memory.
word=$RANDOM-$RANDOM-$RANDOM
echo "$word" >"$CASE/word"
count=0
until [ -L "$CASE.gate" ]; do
    echo $((count += 1))
    sleep 1
done
echo "$word after $count"
