# Replaces the programs that a Machine (machine.ts) cannot run: it has no registry, no sshd and no systemd.

npm() {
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

# Follows User, StateDirectory and ExecStart of the unit.
systemctl() {
  local verb=$1 unit
  for unit in "$@"; do
    case $verb/$unit in
      enable/*@* | start/*@*) start_unit "$unit" ;;
      stop/*@*) stop_unit "$unit" ;;
      restart/*@*) stop_unit "$unit"; start_unit "$unit" ;;
    esac
  done
}

unit_setting() {
  sed -n "s/%p/${1%@*}/g; s/%i/${1#*@}/g; s/^$2=//p" "/etc/systemd/system/${1%@*}@.service"
}

start_unit() {
  local user=$(unit_setting "$1" User)
  install -d -o "$user" -g "$user" "/var/lib/$(unit_setting "$1" StateDirectory)"
  (cd / && exec setpriv --reuid "$user" --regid "$user" --clear-groups $(unit_setting "$1" ExecStart)) >>"/project/$(hostname)-$1.log" 2>&1 &
  echo $! >"/run/$1.pid"
}

stop_unit() {
  kill "$(cat "/run/$1.pid")"
  wait "$(cat "/run/$1.pid")"
}
