/* managesieve_command.c - one table has the arguments of all commands. */
#include "managesieve_command.h"

#include "utf8.h"

#define CHANGE (MANAGESIEVE_T_AFTER | MANAGESIEVE_T_CHANGES)
#define INTERNAL (MANAGESIEVE_T_AFTER | MANAGESIEVE_T_INTERNAL)

/* A letter for each argument: s a string, ? one that may be missing, n a name, e a name or "", # a number. */
static const struct verb_row {
	const char *name, *args;
	unsigned traits;
} verb_rows[] = {
	[MANAGESIEVE_AUTHENTICATE] = { "AUTHENTICATE", "s?", MANAGESIEVE_T_BEFORE },
	[MANAGESIEVE_STARTTLS] = { "STARTTLS", "", MANAGESIEVE_T_BEFORE },
	[MANAGESIEVE_CAPABILITY] = { "CAPABILITY", "", 0 },
	[MANAGESIEVE_NOOP] = { "NOOP", "?", 0 },
	[MANAGESIEVE_LOGOUT] = { "LOGOUT", "", 0 },
	[MANAGESIEVE_UNAUTHENTICATE] = { "UNAUTHENTICATE", "", MANAGESIEVE_T_AFTER },
	[MANAGESIEVE_HAVESPACE] = { "HAVESPACE", "n#", MANAGESIEVE_T_AFTER },
	[MANAGESIEVE_CHECKSCRIPT] = { "CHECKSCRIPT", "s", MANAGESIEVE_T_AFTER },
	[MANAGESIEVE_LISTSCRIPTS] = { "LISTSCRIPTS", "", MANAGESIEVE_T_AFTER },
	[MANAGESIEVE_GETSCRIPT] = { "GETSCRIPT", "n", MANAGESIEVE_T_AFTER },
	[MANAGESIEVE_PUTSCRIPT] = { "PUTSCRIPT", "ns", CHANGE },
	[MANAGESIEVE_SETACTIVE] = { "SETACTIVE", "e", CHANGE },
	[MANAGESIEVE_DELETESCRIPT] = { "DELETESCRIPT", "n", CHANGE },
	[MANAGESIEVE_RENAMESCRIPT] = { "RENAMESCRIPT", "nn", CHANGE },
	[MANAGESIEVE_XAUTOCREATE] = { "XAUTOCREATE", "", INTERNAL },
	[MANAGESIEVE_XOPERATION] = { "XOPERATION", "s#", INTERNAL },
};

bool managesieve_is_name(struct bytes name)
{
	if (name.n == 0 || name.n > MANAGESIEVE_NAME_MAX)
		return false;
	while (name.n > 0) {
		size_t n = utf8_valid(name);
		uint32_t c = n > 1 ? utf8_value(name, n) : name.p[0];

		if (n == 0 || c < 0x20 || (c >= 0x7f && c <= 0x9f) || c == 0x2028 || c == 0x2029)
			return false;
		name = bytes_from(name, n);
	}
	return true;
}

static bool take_argument(struct cursor *c, char kind, struct arena *a, struct managesieve_command *cmd,
                          struct fault *why)
{
	struct bytes *arg = &cmd->args[cmd->count];

	if (bytes_trim(cursor_rest(c)).n == 0 || !cursor_take(c, ' '))
		return kind == '?' || fault_set(why, FAULT_CLIENT, "an argument is missing");
	cmd->count++;
	if (kind == '#') {
		*arg = managesieve_take_word(c);
		return bytes_to_u64(*arg, UINT32_MAX, &cmd->number) ||
		       fault_set(why, FAULT_CLIENT, "a number is expected");
	}
	if (!managesieve_take_string(c, a, arg))
		return fault_set(why, FAULT_CLIENT, "a string is expected");
	if ((kind == 'n' || (kind == 'e' && arg->n > 0)) && !managesieve_is_name(*arg))
		return fault_set(why, FAULT_CLIENT,
		                 "a script's name is 1 to %d bytes of UTF-8 without control characters",
		                 MANAGESIEVE_NAME_MAX);
	return true;
}

bool managesieve_command_parse(struct bytes line, struct arena *a, struct managesieve_command *cmd_r, struct fault *why)
{
	struct cursor c = cursor_of(line);
	struct bytes word = managesieve_take_word(&c);
	size_t i = 0;

	while (!bytes_equal_nocase_str(word, verb_rows[i].name)) {
		if (++i == sizeof(verb_rows) / sizeof(verb_rows[0]))
			return fault_set(why, FAULT_CLIENT, "unknown command");
	}
	*cmd_r = (struct managesieve_command){ .verb = (enum managesieve_verb)i,
		                               .name = verb_rows[i].name,
		                               .traits = verb_rows[i].traits };
	for (const char *kind = verb_rows[i].args; *kind != '\0'; kind++) {
		if (!take_argument(&c, *kind, a, cmd_r, why))
			return false;
	}
	return bytes_trim(cursor_rest(&c)).n == 0 || fault_set(why, FAULT_CLIENT, "the command has too many arguments");
}
