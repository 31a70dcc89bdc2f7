# shellcheck shell=bash
# Packages of another suite of Debian, from the mirror that this machine's apt reads.

# apt_of_suite DIRECTORY SUITE ARGUMENT...: apt-get for a system that has no package yet. It writes
# only into DIRECTORY.
apt_of_suite() (
    cd "$1" && mkdir -p {lists,archives}/partial none && : >status || exit
    # shellcheck disable=SC2016 # apt's own dollars
    mirror=${CAIRN_DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' | grep -m 1 '/debian/$')}
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $2 main" >sources.list
    timeout 600 apt-get -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o "Dir::Etc::SourceParts=$PWD/none" \
        -o "Dir::State::Lists=$PWD/lists" -o "Dir::State::status=$PWD/status" -o "Dir::Cache=$PWD" \
        -o Acquire::Languages=none -o APT::Sandbox::User=root -o Debug::NoLocking=true "${@:3}"
)
