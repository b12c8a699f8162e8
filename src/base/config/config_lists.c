/* config_lists.c - the domains of the accounts in `admins`. */
#include "config_private.h"
#include "words.h"

void config_list_explain_admins(struct arena *a, struct config_line *admins, const char *virtdomains,
                                const char *defaultdomain, bool is_mupdate)
{
	const bool has_domains = virtdomains != NULL && !words_have(BYTES_LIT("off no"), bytes_of(virtdomains));
	struct bytes rest = bytes_of(admins->value), name;
	struct buffer names = { 0 };

	while (words_next(&rest, &name)) {
		const size_t at = bytes_find(name, '@');

		if (at < name.n &&
		    !(has_domains && bytes_equal_nocase(bytes_from(name, at + 1), bytes_of(defaultdomain))))
			buffer_addf(&names, " %.*s", BYTES_FMT(name));
	}
	if (names.n > 0 && has_domains)
		config_line_warn(
			a, admins,
			arena_printf(
				a,
				"an account with a domain administers only that domain, as in Cyrus, and no longer "
				"the whole cluster:%.*s",
				BYTES_FMT(buffer_bytes(&names))));
	else if (names.n > 0 && virtdomains == NULL && is_mupdate)
		config_line_warn(
			a, admins,
			arena_printf(
				a,
				"if the backends have virtdomains, set it and defaultdomain here too; otherwise these "
				"accounts administer all domains in the directory:%.*s",
				BYTES_FMT(buffer_bytes(&names))));
	buffer_fini(&names);
}
