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
touch "$tools/steps" "$tools/files"
export SLOTCACHE_SKIPS=listed SLOTCACHE_TIMES=$tools/files

summarize() {
  local status=$? running
  mapfile -t running < <(jobs -p)
  # apt must not be interrupted, and nothing may write into the folder while it is removed.
  ((${#running[@]} == 0)) || wait "${running[@]}" || true
  printf '\nThe ten slowest files:\n%s\n' "$(sort -rn "$tools/files" | sed -n 1,10p)"
  printf '\nThe steps:\n%s\n' "$(cat "$tools/steps")"
  rm -rf "$tools"
  echo "$( ((status == 0)) && echo Passed || echo FAILED) after $((SECONDS / 60)) min $((SECONDS % 60)) s"
}
trap summarize EXIT

# step TITLE COMMAND …
step() {
  local title=$1 start=$SECONDS status=0
  shift
  printf '\n=== %s\n' "$title"
  "$@" || status=$?
  printf '%7d s  %s%s\n' $((SECONDS - start)) "$title" "$( ((status == 0)) || echo ': FAILED')" >>"$tools/steps"
  return $status
}

# Runs a suite of test/suites.ts.
suite() {
  step "suite $1" node scripts/test.mjs --mode "$1"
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
  debian redis-server redis-tools lua5.1 iproute2 strace e2fsprogs openssl procps curl python3
  conda helm kubernetes-helm=4.2.0
}

# A running cluster of the last release is upgraded.
export SLOTCACHE_LAST_RELEASE=$tools/release
install_last_release() {
  install_release .ci/last-release "$SLOTCACHE_LAST_RELEASE"
}

# install_release FILE_WITH_A_HASH FOLDER
install_release() {
  local release
  release=$(cat "$1")
  git cat-file -e "$release" 2>/dev/null || git fetch -q origin "$release"
  mkdir "$2"
  git archive "$release" | tar -x -C "$2"
  (cd "$2" && npm ci --silent && npm run --silent build -- esm)
}
