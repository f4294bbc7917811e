# Messages, timed steps and the explanation of failures, for ./dev and its drivers.

# --- saying things ---------------------------------------------------------------------------------------------------

say() { printf '%s\n' "$*" >&2; }

# duration SECONDS -> "42 s", "3 min 05 s"
duration() {
  if (($1 < 60)); then printf '%d s' "$1"; else printf '%d min %02d s' $(($1 / 60)) $(($1 % 60)); fi
}

# fail WHAT CAUSE NEXT
fail() {
  say ""
  say "FAILED  $1"
  say "cause   $2"
  say "next    $3"
  exit 1
}

usage_error() {
  say "./dev: $*"
  say "See: ./dev help"
  exit 2
}

# distance A B: how many letters must change, come or go
distance() {
  local a=$1 b=$2 i j cost best
  local -a row=() next=()
  for ((j = 0; j <= ${#b}; j++)); do row[j]=$j; done
  for ((i = 1; i <= ${#a}; i++)); do
    next=("$i")
    for ((j = 1; j <= ${#b}; j++)); do
      cost=1
      [[ ${a:i-1:1} == "${b:j-1:1}" ]] && cost=0
      best=$((row[j - 1] + cost))
      ((row[j] + 1 < best)) && best=$((row[j] + 1))
      ((next[j - 1] + 1 < best)) && best=$((next[j - 1] + 1))
      next[j]=$best
    done
    row=("${next[@]}")
  done
  printf '%d' "${row[${#b}]}"
}

# did_you_mean WORD CANDIDATE.. -> ' Did you mean "test"?' or nothing
did_you_mean() {
  local word=$1 best="" best_distance=3 candidate d
  shift
  for candidate in "$@"; do
    d=$(distance "$word" "$candidate")
    if ((d < best_distance)); then best=$candidate best_distance=$d; fi
  done
  if [[ -n $best ]]; then printf ' Did you mean "%s"?' "$best"; fi
}

# --- what a failed step's output tells -------------------------------------------------------------------------------

# A pattern, the cause that it gives away, what to do about it. The first that matches counts.
readonly kCauses='
interrupted by user@somebody interrupted it@the same command again: what is built stays
No space left on device@the disk is full@df -h .   then ./dev clean   (a build needs about 3 GB)
Killed signal terminated program|[Vv]irtual memory exhausted|[Cc]annot allocate memory@the machine ran out of memory@the same command with --jobs 1
Temporary failure resolving|Could not resolve|Failed to fetch|Unable to fetch|Network is unreachable@no package server could be reached@check the network, or install packages.txt by hand and add --no-install
Could not get lock|Unable to acquire the dpkg@another apt or dpkg is running@wait for it to end, then the same command again
Unable to locate package|has no installation candidate@packages.txt names packages of Debian 12, 13 and Ubuntu 24.04, and one is unknown here@on Ubuntu enable "universe"; else see "Other distributions" in docs/install.md
Quern needs .*, but found@a version is too old@see "Other distributions" in docs/install.md
Quern.* needs |CMAKE_CXX_COMPILER|Could NOT find|Could not find a package|required packages were not found|command not found|No such file or directory.*(cmake|ninja|clang|python3)@the compiler, a tool or a package is missing@on Debian and Ubuntu the same command without --no-install; elsewhere see "Other distributions" in docs/install.md'

# explain WHAT LOG NEXT: fails with the likely cause found in the log
explain() {
  local pattern cause next line
  while IFS=@ read -r pattern cause next; do
    if [[ -n $pattern ]] && line=$(grep -m1 -E "$pattern" "$2"); then fail "$1" "$cause: ${line## }" "$next"; fi
  done <<<"$kCauses"
  line=$(grep -m1 -E 'error:|undefined reference|^E: |SUMMARY: ' "$2") || line="see the end of $2"
  fail "$1" "${line## }" "$3"
}

# --- steps -----------------------------------------------------------------------------------------------------------

# Turns ninja's line per command into a percentage with the time left; everything else passes through.
# The first tenth (generated code and C) is several times as fast as the rest, so the estimate leaves it out and begins after a fifth.
progress() {
  local tenth=0 from=0 since line count total left
  while IFS= read -r line; do
    if [[ ! $line =~ ^\[([0-9]+)/([0-9]+)\]\  ]]; then
      [[ -t 2 ]] && printf '\r\033[K' >&2
      say "    $line"
      continue
    fi
    count=${BASH_REMATCH[1]} total=${BASH_REMATCH[2]} left=""
    ((count)) || continue
    ((count > from)) || tenth=0  # Ninja counts again after it has run CMake
    if ((10 * count <= total || from == 0 || count <= from)); then
      from=$count since=$SECONDS
    elif ((5 * count >= total)); then
      left=", about $(duration $(((SECONDS - since) * (total - count) / (count - from)))) left"
    fi
    if [[ -t 2 ]]; then
      printf '\r\033[K    %3d%%  %d of %d%s' $((100 * count / total)) "$count" "$total" "$left" >&2
      ((count == total)) && printf '\r\033[K' >&2
    elif ((10 * count / total > tenth && count < total)); then
      tenth=$((10 * count / total))
      say "    $((10 * tenth))%  $count of $total$left"
    fi
  done
  return 0
}

# step WHAT LOG FILTER NEXT COMMAND..: runs the command with its output in LOG, through FILTER
step() {
  local what=$1 log=$2 filter=$3 next=$4 start=$SECONDS
  shift 4
  mkdir -p "$(dirname "$log")" || fail "$what" "cannot write to build/" "check the rights and the space of $PWD"
  say "==> $what"
  if ! "$@" </dev/null 2>&1 | tee "$log" | "$filter"; then
    [[ $filter == quiet ]] && tail -n 25 "$log" | sed 's/^/    /' >&2
    explain "$what" "$log" "$next"
  fi
  say "    done in $(duration $((SECONDS - start)))"
}

quiet() { cat >/dev/null; }
