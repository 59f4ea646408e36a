# Functions of the shell that runs a page. Pages may use those without a prefix.
set -Euo pipefail
guides_jobs=()

ready() { curl --silent --fail --output /dev/null --max-time 5 "http://127.0.0.1:$1/ready"; }

listening() { (: <"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# The runner ends a step that exceeds the deadline.
eventually() { until "$@"; do sleep 0.1; done; }

# Presses Ctrl-C in the page's Nth background block, or in the newest that still runs.
stop() {
    local job newest=
    for job in "${guides_jobs[@]}"; do
        if kill -0 "$job" 2>/dev/null; then newest=$job; fi
    done
    if [ $# -gt 0 ]; then job=${guides_jobs[$1 - 1]}; else job=$newest; fi
    kill -INT -- "-$job"
    wait "$job" || true # an interrupted job has no meaningful status
}

# Runs a script up to its first failing command. Unlike `set -e`, this keeps the shell and its
# variables for another attempt.
guides_run() {
    guides_status=0
    trap 'guides_status=$?; trap - ERR; return "$guides_status"' ERR
    source "$1"
    trap - ERR
}

# Starts a script in a process group of its own, as a second terminal would.
guides_start() {
    set -m
    (set -e; source "$1") <&0 &
    set +m
    guides_jobs+=("$!")
}

# Types commands into an interactive zsh without settings, up to the first that fails. They must be
# its input, because zsh accepts comments in a script. Without the braces, it would skip a line with
# a failed history expansion and still succeed.
guides_zsh() {
    printf '{\n%s\n}\n' "$1" |
        PS1='' PS2='' zsh -f -i -o errexit -o pipefail +o promptsp
}
