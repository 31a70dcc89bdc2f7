# Prints the functions that take or return the id of a process or a thread, also within a structure,
# a thread's handle or a clock's id. The first file has the preprocessed headers, and the second
# their prototypes, one on each line, as gcc's -aux-info writes them.

function mentions_id(text,    words, count, i) {
    count = split(text, words, /[^A-Za-z0-9_]+/)
    for (i = 1; i <= count; i++) {
        if (words[i] in holds_id || (words[i - 1] "." words[i]) in holds_id) {
            return 1
        }
    }
    return 0
}

function note_type(text,    tag) {
    if (text !~ /[{]|typedef/ || !mentions_id(text)) {
        return
    }
    if (match(text, /^[^{]*(struct|union) +[A-Za-z0-9_]+ *[{]/)) {
        tag = substr(text, 1, RLENGTH - 1)
        sub(/ *$/, "", tag)
        sub(/.* /, "", tag)
        holds_id["struct." tag] = holds_id["union." tag] = 1
    }
    if (text ~ /typedef/ && match(text, /[A-Za-z0-9_]+ *$/)) {
        tag = substr(text, RSTART)
        sub(/ *$/, "", tag)
        holds_id[tag] = 1
    }
}

BEGIN {
    holds_id["__pid_t"] = holds_id["__id_t"] = holds_id["__clockid_t"] = 1
    holds_id["pthread_t"] = holds_id["__thrd_t"] = 1
}

NR == FNR {
    gsub(/\t/, " ")
    declaration = declaration " " $0
    depth += gsub(/[{]/, "") - gsub(/[}]/, "")
    if (depth == 0 && sub(/; *$/, "", declaration)) {
        note_type(declaration)
        declaration = ""
    }
    next
}

sub(/^[^ ]* [^ ]* [*]\/ extern /, "") && match($0, /[A-Za-z0-9_]+ [(][^*]/) {
    name = substr($0, RSTART, RLENGTH - 3)
    print name, (mentions_id($0) || name ~ /pidfd/ ? "id" : "plain")
}
