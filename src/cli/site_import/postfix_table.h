/* postfix_table.h - expands an address by the sources' entries as Postfix does: virtual(5), and then aliases(5). It
 * shares no decision with the import, which it is compared with. */
#ifndef ROOST_CLI_POSTFIX_TABLE_H
#define ROOST_CLI_POSTFIX_TABLE_H

#include "site_import.h"

struct postfix_row {
	const char *name; /* in lower case */
	struct site_origin origin;
	struct virtual_words targets;
};

struct postfix_table {
	struct site_import *run;
	struct site_list rows; /* in the order of the sources */
	struct map *virtual, *aliases;
	size_t target_count;
};

struct postfix_expansion {
	struct virtual_words ends; /* addresses in lower case, commands and files; one for each copy */
	bool loops;                /* Postfix has deferred the mail */
};

/* Copy the run's entries before the import changes them. All results are in the run's arena. */
struct postfix_table *postfix_table_new(struct site_import *run);
/* ADDRESS has a domain. */
struct postfix_expansion postfix_table_expand(const struct postfix_table *table, const char *address);
/* The local part of ADDRESS without its extension. */
struct bytes postfix_user(const struct site_import *run, struct bytes address);

#endif
