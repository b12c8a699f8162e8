# Bash completion for roost(1). packaging/generate-manuals fills in the table of words.

_roost_words() {
	case $1 in
@TABLE@
	esac
}

_roost() {
	local word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]} first=1 choices i
	if [ "${COMP_WORDS[1]}" = help ] && [ "$COMP_CWORD" -gt 1 ] && [[ $word != -* ]]; then
		first=2
	fi
	# Options may precede the subcommand.
	local command=${COMP_WORDS[first]} subcommands
	subcommands=$(_roost_words "subcommands $command")
	for ((i = first + 1; i < COMP_CWORD; i++)); do
		if [[ " $subcommands " = *" ${COMP_WORDS[i]} "* ]]; then
			command+=" ${COMP_WORDS[i]}" subcommands=
		fi
	done
	# Bash splits --option=value into three words.
	if [ "$word" = = ]; then
		word=
	elif [ "$before" = = ]; then
		before=${COMP_WORDS[COMP_CWORD - 2]}
	fi
	if [ "$COMP_CWORD" = "$first" ]; then
		choices=$(_roost_words commands)
	elif [[ $word = -* ]]; then
		choices="$(_roost_words "options $command") --help"
	elif [[ $before = -* ]]; then
		choices=$(_roost_words "values $command $before")
	else
		choices=$subcommands
	fi
	mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$word")
}

complete -o default -F _roost roost
