/* virtual_file.h - parses a table in the format of Postfix's virtual(5). It does not check the addresses. Pure. */
#ifndef ROOST_CLI_VIRTUAL_FILE_H
#define ROOST_CLI_VIRTUAL_FILE_H

#include "arena.h"
#include "typed_text.h"

/* Starts as { 0 }. The array and its texts are in an arena. */
struct virtual_words {
	const char **at;
	size_t count, capacity;
};

struct virtual_entry {
	unsigned line;    /* the first one */
	bool is_indented; /* it continues a line that does not exist, so Postfix ignores it */
	bool has_colon;   /* after its name, as in aliases(5) */
	const char *name;
	struct virtual_words targets;
};

void virtual_words_add(struct virtual_words *words, struct arena *a, struct bytes word);
/* Append the targets in LIST, without quotes, angle brackets, display names and remarks in parentheses. Commas,
 * semicolons and spaces separate them. A command is one target, including its arguments. */
void virtual_file_split(struct bytes list, struct arena *a, struct virtual_words *to);
/* Read the next entry with its continuation lines into A. False at the end of TEXT. */
bool virtual_file_next(struct typed_text *text, struct arena *a, struct virtual_entry *entry_r);
/* Read the next line if it continues an entry or a setting. Comments and empty lines do not end one. */
bool virtual_file_continuation(struct typed_text *text, struct bytes *line_r);

bool virtual_is_command_or_file(const char *target);
/* PostfixAdmin sends a copy of the mail for NAME to USER#DOMAIN@autoreply.DOMAIN, where its program replies. */
bool virtual_is_vacation_target(const char *name, const char *target);

#endif
