# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# `cairn sbatch` with a script that sends numbers to a step by TCP. It waits for the gate $work.NUMBER
# before each. The step's last rank adds them up. It keeps the file of totals open, so that a
# rollback does not take that for finished work.

# The script listens on all addresses, or with an argument on that of its host.
write_driver() {
    cat >"$work/job.sh" <<'EOF'
#!/usr/bin/env python3
import os, socket, subprocess, sys, time
door = socket.create_server((socket.gethostname() if sys.argv[1:] else "", 0))
add = f"""[ $SLURM_PROCID = 1 ] || exit 0
while read -r n; do echo $((total += n)); done >>totals </dev/tcp/{socket.gethostname()}/{door.getsockname()[1]}
echo "total $total" """
hosts = os.environ["SLURM_JOB_NUM_NODES"]
step = subprocess.Popen(["srun", "--overcommit", "-N", hosts, "-n", "2", "bash", "-c", add])
with door.accept()[0] as link:
    for number in 1, 2, 3:
        while not os.path.islink(f"{os.getcwd()}.{number}"):
            time.sleep(0.2)
        link.sendall(b"%d\n" % number)
raise SystemExit(step.wait())
EOF
}

expect_totals() {
    ln -s open "$work.2" && ln -s open "$work.3"
    expect_end COMPLETED
    [ "$(grep -v 'cairn: \|\*\*\* ' "$log" | xargs)" = "total 6" ] || show=$log fail "$what: the log differs"
    [ "$(xargs <"$work/totals")" = "1 3 6" ] || fail "$what: the totals differ"
    took "$what"
}

# talks WHAT HOSTS: on one host the first gate is shut again, so the job must keep its work.
talks() {
    begin_case "$1"
    write_driver
    ln -s open "$work.1"
    submit_script --nodes="$2" job.sh
    await_start 0 && await_slurm 60 "$what" test -s "$work/totals" || return
    [ "$2" -gt 1 ] || rm "$work.1"
    near_time_limit
    await_start 1 || return
    expect_totals
}

is_requeued_and_held() {
    [ "$(state_of "$id")" = PENDING ]
}

# move_script ARGUMENT...: the job is requeued during the talk, and loses the script's host, $first.
move_script() {
    ln -s open "$work.1"
    submit_script --nodes=2 job.sh "$@"
    await_start 0 && await_slurm 60 "$what" test -s "$work/totals" || return
    first=$(batch_host)
    on head scontrol requeuehold "$id"
    await_slurm 60 "$what" is_requeued_and_held || return
    on head scontrol update JobId="$id" ExcNodeList="$first"
    on head scontrol release "$id"
}

follows_script() {
    begin_case "a step calls its script by the name of an earlier host"
    write_driver
    move_script && expect_totals
}

# With a timeout, Python connects without blocking.
follows_step() {
    begin_case "a script calls its step by the name of an earlier host"
    cat >"$work/add.py" <<'EOF'
import os, socket
if os.environ["SLURM_PROCID"] == "0":
    door, total = socket.create_server(("", 0)), 0
    print(socket.gethostname(), door.getsockname()[1], flush=True)
    totals = open("totals", "a")
    for line in door.accept()[0].makefile():
        total += int(line)
        print(total, file=totals, flush=True)
    print("total", total)
EOF
    cat >"$work/job.sh" <<'EOF'
#!/usr/bin/env python3
import os, socket, subprocess, sys, time
step = subprocess.Popen(["srun", "-N2", "-n2", sys.executable, "add.py"], stdout=subprocess.PIPE, text=True)
with socket.create_connection(tuple(step.stdout.readline().split()), timeout=3600) as link:
    for number in 1, 2, 3:
        while not os.path.islink(f"{os.getcwd()}.{number}"):
            time.sleep(0.2)
        link.sendall(b"%d\n" % number)
print(step.stdout.read())
raise SystemExit(step.wait())
EOF
    move_script && expect_totals
}

cannot_follow() {
    begin_case "a script that listens on one address needs its earlier host"
    write_driver
    move_script one-address || return
    expect_end FAILED
    expect_text "$log" "calls the job script at port [0-9]+ of $first, but it has moved to " "$what"
    [ "$(job_field ExitCode)" = 1:0 ] || show=$log fail "$what: its status is $(job_field ExitCode)"
    local hosts earlier_log=$log
    hosts=$(sed -n 's/.* start 0 on //p' "$dir/log/slurm.log")
    submit_script --nodelist="$hosts" --resume "$id"
    log=$earlier_log
    expect_totals
}

beside talks "a step joins the script that it talks to" 1
beside talks "a step on two hosts begins again with its script" 2
beside follows_script
beside follows_step
beside cannot_follow
