# shellcheck shell=bash
# What .ci/run and .ci/release share: their steps, their summary, and the installation of tools.
# Debian's packages are installed in the system. Everything else is in a folder that is removed at the end.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
for program in node dpkg micromamba; do
  command -v $program >/dev/null || { echo "$program is missing. CONTRIBUTING.md says what is needed." >&2 && exit 2; }
done

tools=$(mktemp -d)
# Some daemons run as another user.
chmod 755 "$tools"
touch "$tools"/{steps,files,failures,counts}
export SLOTCACHE_SKIPS=listed SLOTCACHE_TIMES=$tools/files
# The programs keep their compiled code here.
export CACHE_DIRECTORY=$tools

# How much of the output of a failed step the summary repeats. The tests end theirs with the list of their failures.
REPEATED_LINES=30

summarize() {
  local status=$? running
  mapfile -t running < <(jobs -p)
  # apt must not be interrupted, and nothing may write into the folder while it is removed.
  ((${#running[@]} == 0)) || wait "${running[@]}" || true
  [[ ! -s $tools/files ]] || printf '\nThe ten slowest files:\n%s\n' "$(sort -rn "$tools/files" | sed -n 1,10p)"
  [[ ! -s $tools/failures ]] || status=1
  cat "$tools/failures"
  printf '\nThe steps:\n%s\n' "$(cat "$tools/steps")"
  awk '{ p += $1; f += $3; s += $5 } END { if (NR) printf "\n%d passed, %d failed, %d skipped\n", p, f, s }' "$tools/counts"
  rm -rf "$tools"
  echo "$( ((status == 0)) && echo Passed || echo FAILED) after $((SECONDS / 60)) min $((SECONDS % 60)) s"
  exit $status
}
trap summarize EXIT
trap 'exit 130' INT

# step TITLE COMMAND …
# A step that fails does not end the run.
step() {
  local title=$1 start=$SECONDS status=0 output
  shift
  printf '\n=== %s\n' "$title"
  output=$(mktemp -p "$tools")
  # With a pipe, a process that a failed test has left behind would keep the step from ending.
  "$@" &>"$output" &
  tail -n +1 -f -s 0.2 --pid=$! "$output"
  wait $! || status=$?
  grep -xE '[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped' "$output" >>"$tools/counts" || true
  printf '%7d s  %s%s\n' $((SECONDS - start)) "$title" "$( ((status == 0)) || echo ': FAILED')" >>"$tools/steps"
  ((status == 0)) || printf '\n=== FAILED: %s\n%s\n' "$title" "$(tail -n $REPEATED_LINES "$output")" >>"$tools/failures"
}

# Runs a suite of test/suites.ts.
run_suite() {
  node scripts/test.mjs --mode "$1"
}

suite() {
  step "suite $1" run_suite "$1"
}

debian() {
  dpkg -s "$@" &>/dev/null || { update_debian && as_root apt-get install -y -qq --no-install-recommends "$@" >/dev/null; }
}

update_debian() {
  as_root apt-get update -qq
}

as_root() {
  if ((EUID == 0)); then "$@"; else sudo "$@"; fi
}

# conda FOLDER PACKAGE …
conda() {
  micromamba create -q -y -p "$tools/$1" -c conda-forge "${@:2}"
}

# The programs of these folders are found as soon as they are installed.
PATH=$tools/helm/bin:$tools/kubernetes/bin:$PATH:$tools/minio/bin

# redis-server and lua5.1 are the oracles. The others make faults, or machines for the guides.
install_basics() {
  debian redis-server redis-tools lua5.1 zsh iproute2 strace e2fsprogs openssl procps curl python3
  conda helm kubernetes-helm=4.2.0
}

# A running cluster of the last release is upgraded.
export SLOTCACHE_LAST_RELEASE=$tools/release
install_last_release() {
  local release
  release=$(cat .ci/last-release)
  git cat-file -e "$release" 2>/dev/null || git fetch -q origin "$release"
  mkdir "$SLOTCACHE_LAST_RELEASE"
  git archive "$release" | tar -x -C "$SLOTCACHE_LAST_RELEASE"
  # In every release, `npm start` first builds the programs and nothing else.
  (cd "$SLOTCACHE_LAST_RELEASE" && npm ci --silent && npm start --silent -- --version)
}
