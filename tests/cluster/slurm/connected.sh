# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# `cairn sbatch` with a script that sends numbers to a step by TCP. It waits for the gate $work.NUMBER
# before each. The step's last rank adds them up.

write_driver() {
    cat >"$work/job.sh" <<'EOF'
#!/usr/bin/env python3
import os, socket, subprocess, time
door = socket.create_server(("", 0))
add = f"""[ $SLURM_PROCID = 1 ] || exit 0
while read -r n; do echo $((total += n)) >>totals; done </dev/tcp/{socket.gethostname()}/{door.getsockname()[1]}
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

# talks WHAT HOSTS: on one host the first gate is shut again, so the job must keep its work.
talks() {
    begin_case "$1"
    write_driver
    ln -s open "$work.1"
    submit_script --nodes="$2" job.sh
    await_start 0 && await 60 "$what" test -s "$work/totals" || return
    [ "$2" -gt 1 ] || rm "$work.1"
    near_time_limit
    await_start 1 || return
    ln -s open "$work.2" && ln -s open "$work.3"
    expect_end COMPLETED
    [ "$(grep -v 'cairn: \|\*\*\* ' "$log" | xargs)" = "total 6" ] || show=$log fail "$what: the log differs"
    [ "$(xargs <"$work/totals")" = "1 3 6" ] || fail "$what: the totals differ"
    took "$what"
}

beside talks "a step joins the script that it talks to" 1
beside talks "a step on two hosts begins again with its script" 2
