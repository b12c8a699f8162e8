# Bash completion for roost(1). The table of words is made from the man pages' synopses.

_roost_words() {
	case $1 in
@TABLE@
	esac
}

_roost() {
	local word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]} verb=${COMP_WORDS[1]} choices=
	if [ "$COMP_CWORD" = 1 ]; then
		choices=$(_roost_words verbs)
	elif [[ $word = -* ]]; then
		choices=$(_roost_words "options $verb ${COMP_WORDS[2]}")
		choices=${choices:-$(_roost_words "options $verb")}
	elif [ "$before" = --role ]; then
		choices="backend frontend mupdate"
	elif [ "$COMP_CWORD" = 2 ]; then
		choices=$(_roost_words "actions $verb")
	fi
	mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$word")
}

complete -o default -F _roost roost
