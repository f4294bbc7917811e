#!/bin/sh
# Runs apt-get with package lists of its own. It needs no root, and writes only to FOLDER.
#
#   private_apt.sh FOLDER source|ARCHITECTURE ARGUMENT..
#
# The repositories are those of the machine that serve its release, with its keys and proxies. They are asked for source packages
# or for the packages of ARCHITECTURE, whatever the machine has enabled. No package counts as installed.
set -eu

mkdir -p "$1/lists/partial" "$1/archives/partial"
cd "$1"
if [ "$2" = source ]; then
  type=deb-src architecture=$(dpkg --print-architecture)
else
  type=deb architecture=$2
fi
shift 2

list='' parts=''
eval "$(apt-config shell list Dir::Etc::sourcelist/f parts Dir::Etc::sourceparts/d)"
release=$(. /etc/os-release && echo "${UBUNTU_CODENAME:-${DEBIAN_CODENAME:-${VERSION_CODENAME:-sid}}}")
suite="[ \t]($release|oldstable|stable|testing|unstable|sid)(-[a-z]+)?"

# The two formats of sources.list(5).
mkdir -p sources
for file in "$list" "$parts"*.list; do
  [ ! -r "$file" ] || awk -v type="$type" -v suite="${suite}[ \t]" '
    $1 == "deb" && $0 ~ suite { $1 = type; sub(/arch=[^] ]*/, ""); print }' "$file"
done > sources/machine.list
for file in "$parts"*.sources; do
  [ ! -r "$file" ] || sed -e '/^#/d' -e '/^Architectures:/Id' -e "s/^Types:.*/Types: $type/I" "$file" |
    awk -v RS= -v ORS='\n\n' -v suite="suites:[^\n]*$suite([ \t\n]|\$)" 'tolower($0) ~ suite'
done > sources/machine.sources

# The machine's hooks would update its own caches.
: > status
cat > apt.conf <<END
#clear APT::Update;
#clear APT::Architectures;
#clear Acquire::IndexTargets::deb::DEP-11;
APT::Architecture "$architecture";
APT::Architectures { "$architecture"; };
Acquire::Languages "none";
Acquire::http::Timeout "20";
Dir::Etc::sourcelist "/dev/null";
Dir::Etc::sourceparts "$PWD/sources";
Dir::State "$PWD";
Dir::State::lists "$PWD/lists";
Dir::State::status "$PWD/status";
Dir::Cache "$PWD";
Dir::Cache::archives "$PWD/archives";
Dir::Log "$PWD";
END

# One repository may fail while another one has the package.
apt-get -q -c apt.conf update || true
exec apt-get -q -c apt.conf "$@"
