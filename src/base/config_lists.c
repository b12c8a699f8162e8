/* config_lists.c - lists in a configuration: remarks and commas in them, and the domains of administrators. Other
 * values are never changed, because a password may contain any character. */
#include <string.h>

#include "config_private.h"
#include "words.h"

#define ACCOUNT_KEYS \
	BYTES_LIT( \
		"admins autocreate_users lmtp_admins members- proxyservers serverlist servers submitservers sync_remote")

static void add_warning(struct arena *a, struct config_line *l, const char *text)
{
	l->reason = l->is_doubtful ? arena_printf(a, "%s; %s", l->reason, text) : text;
	l->is_doubtful = true;
}

void config_list_normalize(struct arena *a, struct config_line *l)
{
	const struct config_key *key = config_key_of(bytes_of(l->name));
	const struct bytes value = bytes_of(l->value);
	struct buffer list = { 0 };
	bool has_remark;

	if (key->type != CONFIG_WORDS && strcmp(key->name, "defaultacl") != 0)
		return;
	if (words_have(ACCOUNT_KEYS, bytes_of(key->name))) {
		has_remark = words_of_accounts(value, &list);
	} else {
		buffer_add(&list, words_before_remark(value));
		has_remark = list.n < value.n;
	}
	if (has_remark || strchr(l->value, ',') != NULL)
		l->value = arena_str(a, buffer_bytes(&list));
	buffer_fini(&list);
	if (has_remark)
		add_warning(a, l,
		            arena_printf(a, "the end of the line is ignored as a remark, and the list is \"%s\"",
		                         l->value));
}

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
		add_warning(a, admins,
		            arena_printf(
				    a,
				    "an account with a domain administers only that domain, as in Cyrus, and no longer "
				    "the whole cluster:%.*s",
				    BYTES_FMT(buffer_bytes(&names))));
	else if (names.n > 0 && virtdomains == NULL && is_mupdate)
		add_warning(
			a, admins,
			arena_printf(
				a,
				"if the backends have virtdomains, set it and defaultdomain here too; otherwise these "
				"accounts administer all domains in the directory:%.*s",
				BYTES_FMT(buffer_bytes(&names))));
	buffer_fini(&names);
}
