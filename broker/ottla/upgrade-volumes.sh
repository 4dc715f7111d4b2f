#!/bin/bash
# Copies a node's data from each volume /old/NAME to /new/NAME, once. It never changes an old volume.
#
# The Compose files of 0.3.0 called their volumes `data` and `data-N`. Compose merges those with the volumes of the same names in
# an application that includes the file, so an old volume can also hold another program's files, or only those.
set -euo pipefail
shopt -s nullglob

copy() (
  old=$1 new=$2
  unfinished=$new/.unfinished-copy
  if [ -e "$new/meta.properties" ] && [ ! -e "$unfinished" ]; then return; fi
  cd "$old"
  # Apache Kafka has a meta.properties too.
  markers=(.ottla-*)
  if [ ! -e meta.properties ] || [ "${#markers[@]}" = 0 ]; then
    [ -e "$unfinished" ] || return 0
    echo "$new has an unfinished copy, and its source in $old is gone: restore that volume, or delete this one" >&2
    exit 1
  fi
  if [ -e .lock ]; then
    exec 9<.lock
    flock --nonblock --shared 9 || { echo "a node still runs on $old: stop it, and try again" >&2 && exit 1; }
  fi

  if [ -e "$unfinished" ]; then find "$new" -mindepth 1 ! -path "$unfinished" -delete; fi
  touch "$unfinished"
  sync --file-system "$new"
  # The names are those of docs/internals/storage-format.md.
  for entry in meta.properties .lock .kafka_cleanshutdown broker-epoch *-offset-checkpoint .ottla-* ottla-* journal-* *-[0-9]*/; do
    if [ -e "$entry" ]; then cp --archive -- "$entry" "$new"; fi
  done
  chown --reference=meta.properties "$new"
  sync --file-system "$new"
  rm "$unfinished"
  sync --file-system "$new"
  echo "copied the node's data from $old to $new"
)

for volume in /new/*; do copy "/old/${volume##*/}" "$volume"; done
