#!/bin/sh
# Each basic mechanism has one home in src/foundation: base, os, rundir or arch. This finds code
# elsewhere in src/ and jobs/ that does the same by hand.
# usage: ground.sh SOURCE_DIR
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$1"

call() {
    echo "(^|[^[:alnum:]_>.])($1)[(]"
}
names=$(sed -nE 's/^(ENTRY|TRANSIENT)\([A-Z_]+, "([a-z.-]+).*/\2/p' src/foundation/rundir/paths.def | sort -u | paste -s -d '|')
# The system calls of x86-64 that aarch64 lacks.
older='_sysctl|access|alarm|arch_prctl|chmod|l?chown|creat|dup2|epoll_(create|wait)|eventfd|v?fork|futimesat|getdents'
older="$older|getpgrp|[gs]et_thread_area|inotify_init|ioperm|iopl|(read|sym|un)?link|l?stat|(mk|rm)dir|mknod|modify_ldt"
older="$older|open|pause|pipe|poll|rename|select|signalfd|sysfs|time|uselib|ustat|utimes?"

# Columns: the rule, its home, what to use instead, a sample that breaks it, and the pattern.
cat >"$work/rules" <<RULES
children;os;os/child.h;pid = fork();$(call 'v?fork|posix_spawnp?|popen|system|exec[lv]p?e?')
directories;os;os/dir.h;d = opendir(path);$(call '(fd)?opendir|scandir|n?ftw')
locks;os;os/lock.h or os/file.h;flock(fd, LOCK_EX);$(call flock)
clocks;os;os/time.h;clock_gettime(id, &now);$(call 'clock_gettime|gettimeofday|nanosleep|u?sleep')
host;os;os/host.h;gethostname(name, 64);$(call 'gethostname|getrandom')
filesystems;os/host;os/host/filesystem.h;fstatfs(fd, &about);$(call 'f?statfs(64)?')|[.>]f_type
refresh;os/host;cairn_fs_refresh;f(d, O_RDONLY | O_DIRECTORY) THEN close(fd);(O_RDONLY . O_DIRECTORY|CAIRN_DIR_EACH).* THEN |close[(]open(at)?[(].*O_DIRECTORY
memory;os/host;os/host/peek.h;process_vm_readv(pid, &a, 1, &b, 1, 0);$(call process_vm_readv)|["/]mem"|PTRACE_PEEK(TEXT|DATA)
descendants;os/host;os/host/descendants.h;f("task/%d/children");/children"
passing;os/host;os/host/passing.h;part->cmsg_type = SCM_RIGHTS;SCM_RIGHTS|CMSG_(DATA|FIRSTHDR)
proc;os;os/proc.h;f("/proc/%d/stat");"/proc(/%|")
maps;os/uses;os/uses/uses.h or os/uses/maps.h;cairn_proc_read(pid, "smaps", NULL);["/]s?maps"
slurm;scheduler;scheduler/scheduler.h or command/scheduler/job.h;getenv("SLURM_JOB_ID");"(SLURMD?_|SRUN_|#?SBATCH)|\
"s(queue|control|info|batch|cancel|acct|alloc)"|\bs(queue|control|info|cancel) (-|show|update)
arrays;base;base/array.h or base/pack.h;p = realloc(p, n);$(call 'realloc|reallocarray')
assertions;base;CAIRN_ASSERT of base/invariant.h;assert(count > 0);$(call assert)
numbers;base;base/parse.h;n = strtoul(text, NULL, 10);$(call 'strto(u?ll?|[uf]|u?imax|l?d)(_l)?|ato([ifl]|ll)|sscanf')
variables;rundir;rundir/config.h;getenv("CAIRN_DIR");"CAIRN_[A-Z_]+(=[^ ]*)?"
paths;rundir;rundir/paths.h;f("%s/run.json", dir);("%[.0-9*]*s/|path_join[(].*, ")($names)([/"%]|$)
assembly;arch;arch/arch.h;__asm__("pause");(^|[:;{]) *_*asm_*[(]|\b_*asm_* +(_*volatile|goto|inline)|\bregister .*asm
registers;arch;arch/arch.h;at = r[REG_RIP];\bREG_(R[A-Z0-9]{1,2}|EFL)\b|mcontext|\bgreg_t|user_(fp)?regs|\
PTRACE_([GS]ET(FP)?REG|(PEEK|POKE)USER)
processors;arch;arch/arch.h or arch/core.h;#ifdef __x86_64__;__(x86_64|amd64|i386|aarch64|arm|powerpc(64)?|SSE[0-9_]*|\
AVX[0-9A-Z]*)__|__ARM_|__riscv|\b(EM|AUDIT_ARCH)_[A-Z]|__builtin_(ia32|cpu)_|(intrin|cpuid|arm_neon)[.]h|"GLIBC_2
calls;arch;a call that all processors have, or arch/arch.h;syscall(SYS_open, path);\b(SYS|__NR)_($older)\b|(SYS|\
SYSTEM_CALL)_[A-Za-z0-9_]+( +| = )[0-9]
pages;arch;CAIRN_PAGE_BYTES of arch/core.h;#define PAGE_BYTES 4096;PAGE[A-Z_]*[ =][^,]*\b(4096|0x1000)[UL]*\b|\
[~&%] ?([(][a-z0-9_]+[)])?(409[56]|0xfff)[UL]*\b
RULES

# Columns: the rule, a file or a directory/ that may break it, and why.
cat >"$work/exceptions" <<'EXCEPTIONS'
slurm src/command/scheduler/slurm.c is Slurm's driver
slurm src/command/cli/sbatch/ is `cairn sbatch`, which takes sbatch's options and submits to Slurm
slurm src/command/sbatch.c starts `cairn sbatch`
slurm src/command/supervisor/launcher/srun.c is srun as a launcher
slurm src/command/supervisor/translation/dialect_srun.c has srun's options and variables
slurm src/command/supervisor/translation/carrier.c keeps srun's variables for a step from the carrier
slurm src/command/supervisor/translation/count.c counts tasks as srun does
slurm src/command/supervisor/translation/streams.c expands srun's patterns of file names
slurm src/transparent/standin/broadcast.c stands in for sbcast
slurm src/transparent/submit/submit.c is preloaded into sbatch
slurm src/foundation/os/rank/launcher_numbers.c knows each launcher's variables for a rank
slurm src/transparent/companion/relay/environment.c knows each launcher's variables for a rank
slurm src/transparent/remote/openmpi/lone.c knows each launcher's variables for a rank
slurm jobs/options.h knows each launcher's variables for a rank
slurm src/transparent/companion/relay/fabric.c lists the variables that libfabric reads
slurm src/command/cli/run/usage.c names a variable in its help
slurm src/command/cli/runs/variables.c lists the variables that are no part of a command
slurm src/command/cli/suggest.c suggests `cairn sbatch`
slurm src/command/cli/report/run.c shows the submission that `cairn sbatch` has stored
filesystems src/transparent/image/agent/moves.c asks for the type without the library
proc src/transparent/port/port.c opens another process's memfd
proc src/transparent/image/agent/ids/proc.c recognises the program's directories of /proc
proc src/transparent/image/agent/ids/confined.c lists /proc in a signal handler, without the library
proc src/transparent/image/agent/moves.c lists /proc in a function that signal handlers may call
proc src/transparent/image/keeper/namespace.c mounts /proc in a new namespace
proc src/extras/tables/cli/lab/hosts.c mounts /proc in a new namespace
proc src/transparent/journal/store/disk.h the journal opens the descriptors and directories of the calling threads
proc src/transparent/journal/tracer/main.c examines the descriptor of an interrupted write
proc src/transparent/image/descriptors/named.c recognises the files of /proc that a program has open
proc src/foundation/rundir/input_files/notes.c takes no file of /proc for an input
descendants src/transparent/image/agent/ids/tether.c reads lists of children in a signal handler, without the library
maps src/transparent/image/agent/ids/linker.c reads its own mappings without the library
maps src/foundation/os/proc.c only searches the text for a name, and parses nothing
children src/transparent/image/agent/ids/children.c wraps the C library's fork and posix_spawn
children src/transparent/image/agent/exec.c wraps the C library's exec functions
children src/transparent/image/agent/shell.c replaces the C library's system and popen
directories src/transparent/image/agent/listings.c wraps the C library's glob
locks src/transparent/undo_files/locks.c takes the program's own locks again
clocks src/transparent/image/agent/clocks.c wraps the C library's clocks
clocks src/transparent/image/agent/deadlines.c wraps the C library's clocks
clocks src/transparent/image/agent/waits.c wraps the C library's sleeps
clocks src/transparent/opens/record.c is preloaded without the library
memory src/transparent/image/agent/ids/ids.c wraps the C library's process_vm_readv
memory src/transparent/image/agent/lend.c opens its own memory in a signal handler, without the library
memory src/transparent/image/introduce.h opens its own memory in the agent and the loader, without the library
memory src/foundation/arch/x86_64/outside/traced.c reads one instruction of a traced thread
memory src/foundation/arch/aarch64/outside/traced.c reads one instruction of a traced thread
variables src/command/cli/run/usage.c names them in its help
variables src/command/cli/sbatch/usage.c names them in its man page
variables src/extras/tables/cli/kv/kv.c names them in its man page
variables src/transparent/guard/guard.c links nothing of Cairn
paths src/transparent/guard/guard.c links nothing of Cairn
variables src/transparent/opens/record.c runs in the user's program, without the library
numbers src/transparent/opens/record.c runs in the user's program, without the library
variables src/transparent/opens/outputs.c runs in the user's program, without the library
numbers src/transparent/opens/outputs.c runs in the user's program, without the library
directories src/transparent/opens/outputs.c runs in the user's program, without the library
proc src/transparent/opens/record.c runs in the user's program, without the library
paths src/transparent/journal/claims/sharing.c has a link of that name among the claims
processors src/extras/scan/import/import_vectors.c has vector kernels beside portable ones
processors src/extras/scan/read/batch_columns.c has vector kernels beside portable ones
processors src/extras/scan/read/native.c has vector kernels beside portable ones
processors src/extras/scan/table/csv.h has vector kernels beside portable ones
processors src/extras/scan/table/vectors.c has vector kernels beside portable ones
processors src/extras/scan/table/vectors_four.h has vector kernels beside portable ones
pages src/protocols/snapshot/part/blocks.c cuts stored parts into blocks, which are the same on all processors
EXCEPTIONS

# The code, without comments, as FILE:LINE:TEXT. A line that only closes or breaks is printed as
# "PREVIOUS THEN LINE" too, which shows a directory that is opened for nothing else.
find src jobs -name '*.[ch]' ! -path 'jobs/examples/*' -exec awk '
    FNR == 1 { comment = 0 }
    comment && !sub(/^.*\*\//, "") { next }
    { gsub(/(^| )\/\*([^*]|\*+[^*\/])*\*+\//, ""); comment = sub(/(^| )\/\*.*/, ""); print FILENAME ":" FNR ":" $0 }
    /^ *(cairn_close[(]|([(]void[)])?close[(]|break;)/ && previous ~ /O_DIRECTORY|CAIRN_DIR_EACH/ {
        print FILENAME ":" FNR ":" previous " THEN " $0
    }
    NF { previous = $0 }
' {} + >"$work/code"

status=0
fail() {
    echo "ground: $*" >&2
    status=1
}
while IFS=';' read -r rule home instead sample pattern; do
    echo "$sample" | grep -qE "$pattern" || fail "the rule '$rule' does not find its sample"
    grep -E "$pattern" "$work/code" | grep -v "^src/foundation/$home/" | cut -d: -f1,2 >"$work/found" || true
    sed -n "s/^$rule  *\([^ ]*\) .*/\1:/p" "$work/exceptions" | sed 's,/:$,/,' >"$work/allowed"
    grep -vFf "$work/allowed" "$work/found" >"$work/broken" || true
    while read -r place; do
        fail "$place: use $instead ($rule)"
    done <"$work/broken"
    while read -r file; do
        grep -qF "$file" "$work/found" || fail "$file needs no exception from the rule '$rule'"
    done <"$work/allowed"
done <"$work/rules"
exit $status
