#!/usr/bin/env bash
# usage: ccache-with-pch.sh ROOT COMPILER ARGUMENT...
#
# Lets clones share objects that are compiled on a precompiled header. Such a header holds absolute paths, so each clone
# makes its own. In its place ccache hashes the file NAME.pch.sum, which depends only on the text of the headers.
set -e
export CCACHE_BASEDIR="$1" CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 CCACHE_PCH_EXTSUM=1
export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
shift
# ccache does not make the path after `-Xclang -include` relative.
[[ " $* " == *' -emit-pch '* ]] || exec ccache "${@/#"$PWD"\//}"

"$@"
previous=
for argument; do
  case $previous in
    -o) output=$argument ;;
    -MF) dependencies=$argument ;;
  esac
  previous=$argument
done
sed -e '1s/^[^:]*://' -e 's/\\$//' "$dependencies" | xargs cat | sha256sum >"$output.sum"
