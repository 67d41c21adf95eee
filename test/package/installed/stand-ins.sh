# Replaces the programs that a Machine (machine.ts) cannot run: it has no registry, no sshd and no systemd.

npm() {
  if [ "$1" = root ]; then command npm "$@"; return; fi
  test "${*:1:2} ${3##*/}" = "install --global $(cd /project && ls slotcache-*.tgz)"
  command npm install --global --offline --ignore-scripts --no-audit /project/node_modules/slotcache
}

# The file waits in the shared directory until its machine calls receive_files.
scp() {
  install -D "$1" "/project/sent/${2%%:*}${2#*:}"
}

receive_files() {
  local sent=/project/sent/$(hostname)
  if [ -d "$sent" ]; then cp -r "$sent/." / && rm -r "$sent"; fi
}

# Programs call systemctl too, so it is a file. It follows User, StateDirectory and ExecStart of the unit.
mkdir /stand-ins
export PATH=/stand-ins:$PATH
install /dev/stdin /stand-ins/systemctl <<'END'
#!/bin/bash -e
setting() {
  sed -n "s/%p/${unit%@*}/g; s/%i/${unit#*@}/g; s/^$1=//p" "/etc/systemd/system/${unit/@*/@}.service"
}

start() {
  local user=$(setting User) state=$(setting StateDirectory)
  test -z "$state" || install -d -o "$user" -g "$user" "/var/lib/$state"
  rm -f "/run/$unit".*
  (
    cd /
    setpriv --reuid "$user" --regid "$user" --clear-groups $(setting ExecStart) &
    echo $! >"/run/$unit.pid"
    wait $! && code=0 || code=$?
    echo $code >"/run/$unit.code"
  ) >>"/project/$(hostname)-$unit.log" 2>&1 </dev/null &
  until test -s "/run/$unit.pid"; do sleep 0.05; done
}

stop() {
  test -e "/run/$unit.pid" || return 0
  kill "$(cat "/run/$unit.pid")"
  until test -s "/run/$unit.code"; do sleep 0.05; done
  rm "/run/$unit.pid"
  test "$(cat "/run/$unit.code")" = 0
}

verb=$1
shift
if [ "$verb $1" = 'enable --now' ]; then verb=start && shift; fi
for unit in "${@%.service}"; do
  case $verb in
    start | stop) $verb ;;
    restart) stop; start ;;
  esac
done
END
