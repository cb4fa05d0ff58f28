#!/usr/bin/env bash
# A client of `quoring serve`. drivers/PROTOCOL.md explains it. It needs `sed`, and `timeout`
# from the GNU core utilities.
export LC_ALL=C # strings are bytes
nodes=${PEERS:?}
: "${QUORING_TOKEN:?}"

# shellcheck disable=SC2016 # The inner shell expands its own arguments.
send() { # NODE LINE: prints the reply if a whole line arrives
    timeout 5 bash -ec '
        exec 3<>"/dev/tcp/${1%:*}/${1#*:}"
        printf "auth %s\n%s\n" "$QUORING_TOKEN" "$2" >&3
        read -r _ <&3 # if the node refuses the token, it refuses the line too
        read -r reply <&3
        printf %s "$reply"' send "$1" "$2" 2>/dev/null
}

ask() { # LINE: tries one node after the other, and sets $result
    while true; do
        for node in ${nodes//,/ }; do
            reply=$(send "$node" "$1")
            case $reply in
                "ok "*) result=${reply#ok }; return ;;
                "refused "* | "lost "*) echo "$reply" >&2; exit 1 ;;
            esac
            sleep 0.$((RANDOM % 20 + 10))
        done
    done
}

encode() {
    for ((i = 0; i < ${#1}; i++)); do
        byte=${1:i:1}
        case $byte in
            [A-Za-z0-9._~-]) printf %s "$byte" ;;
            *) printf %%%02X "'$byte" ;;
        esac
    done
}

decode() { # turns %41 into \x41, which printf expands
    printf '%b\n' "$(sed -E 's/\\/%5C/g; s/%([0-9A-Fa-f]{2})/\\x\1/g' <<<"$1")"
}

fields=()
for field in "$@"; do
    fields+=("$(encode "$field")")
done
request=${fields[*]}
if [[ $1 != get ]]; then
    ask open
    request="in $result 1 $request"
fi
ask "$request"
decode "$result"
