# awk -v wanted=PACKAGES -f closure.awk /var/lib/dpkg/status: the installed packages that these
# need, and the essential ones.
BEGIN {
    RS = ""
    FS = "\n"
}
{
    name = needs = provides = ""
    installed = essential = 0
    for (i = 1; i <= NF; i++) {
        value = $i
        sub(/^[^:]*: */, "", value)
        if ($i ~ /^Package:/) name = value
        else if ($i ~ /^Status: install ok installed/) installed = 1
        else if ($i ~ /^(Pre-)?Depends:/) needs = needs "," value
        else if ($i ~ /^Provides:/) provides = value
        else if ($i ~ /^Essential: yes/) essential = 1
    }
    if (!installed) next
    need[name] = need[name] needs
    if (essential) wanted = wanted "," name
    gsub(/\([^)]*\)| /, "", provides)
    count = split(provides, words, ",")
    for (i = 1; i <= count; i++) if (!(words[i] in provider)) provider[words[i]] = name
}
END {
    while (wanted != "") {
        count = split(wanted, words, ",")
        wanted = ""
        for (i = 1; i <= count; i++) {
            gsub(/\([^)]*\)|:[a-z0-9]+| /, "", words[i])
            choices = split(words[i], choice, "|")
            found = ""
            for (c = 1; c <= choices && found == ""; c++) found = choice[c] in need ? choice[c] : provider[choice[c]]
            if (found != "" && !(found in taken)) { # dpkg says what is missing
                taken[found] = 1
                print found
                wanted = wanted "," need[found]
            }
        }
    }
}
