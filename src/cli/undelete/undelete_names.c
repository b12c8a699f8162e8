/* undelete_names.c - "john.doe" can be a shared folder or a user, so the servers are asked which of them they have. */
#include "undelete_names.h"

#include <string.h>

#include "chosen_partitions.h"
#include "deleted_list.h"
#include "domain.h"
#include "store_readers.h"

enum name_form { FORM_INTERNAL, FORM_USER, FORM_ADMIN, FORM_COUNT };

static bool looks_internal(const char *word)
{
	return strchr(word, '!') != NULL || bytes_starts(bytes_of(word), BYTES_LIT("user.")) ||
	       names_is_deleted(bytes_of(word), NULL, NULL);
}

/* user.ann.Work@example.com is also an administrator's name, if the separator is a dot. */
static bool is_plainly_internal(const char *word)
{
	return looks_internal(word) && (strchr(word, '@') == NULL || strchr(word, '!') != NULL);
}

/* NULL: WORD is not a name of that form. */
static const char *read_as(const struct config *config, const char *word, enum name_form form, struct arena *a)
{
	struct names names = names_of(config, BYTES_NONE, true);
	struct buffer user = { 0 }, internal = { 0 };
	const char *result;
	struct fault why;

	names.is_utf8 = true;
	if (strchr(word, '/') != NULL) {
		names.unix_sep = true;
		names.sep = '/';
	}
	if (form == FORM_INTERNAL && strchr(word, '/') == NULL) {
		buffer_add_str(&internal, word);
	} else if (form == FORM_USER && names_check_user(&names, bytes_of(word), &why)) {
		domain_spell_user(config, bytes_of(word), &user);
		names_inbox(&names, buffer_bytes(&user), &internal);
	} else if (form == FORM_ADMIN) {
		(void)names_to_internal(&names, bytes_of(word), &internal, &why);
	}
	result = internal.n > 0 ? arena_str(a, buffer_bytes(&internal)) : NULL;
	buffer_fini(&user);
	buffer_fini(&internal);
	return result;
}

static bool is_in_partitions(const struct config *config, struct bytes name)
{
	struct chosen_partitions p;
	struct store_set set;
	struct store_view *v;
	struct fault why;
	bool is_in;

	if (!chosen_partitions_read(config, NULL, &p, &why) || !store_readers_open(&set, &p.all, &why))
		return false;
	v = store_set_view(&set, &why);
	is_in = v != NULL && store_view_partition(v, name) != PARTITION_NONE;
	store_view_close(&v);
	store_readers_close(&set);
	return is_in;
}

static bool is_in_cluster(const struct config *config, struct bytes name)
{
	struct deleted_list l;
	struct bytes location;
	struct fault why;
	/* The location is also that of a mailbox above, which shows the form just as well. */
	const bool is_in = deleted_list_read(&l, config, name, &why) &&
	                   (l.count > 0 || (masters_locate(&l.masters, name, &location, &why) && location.n > 0));

	masters_close(&l.masters);
	return is_in;
}

static enum name_form choose_form(const struct config *config, const char *word, struct arena *a)
{
	const char *partition, *dir;
	const bool is_member = config_family(config, "partition-", 0, &partition, &dir);

	if (strchr(word, '/') != NULL)
		return FORM_ADMIN;
	if (is_plainly_internal(word))
		return FORM_INTERNAL;
	for (enum name_form form = FORM_INTERNAL; form < FORM_COUNT; form++) {
		const char *name = read_as(config, word, form, a);

		if (name != NULL &&
		    (is_member ? is_in_partitions(config, bytes_of(name)) : is_in_cluster(config, bytes_of(name))))
			return form;
	}
	return FORM_INTERNAL;
}

static void replace_name(const struct config *config, const char **word, enum name_form form, struct arena *a)
{
	const char *internal = read_as(config, *word, form, a);

	*word = internal != NULL ? internal : *word;
}

void undelete_resolve_names(const struct config *config, const char **name, const char **as, struct arena *a)
{
	const enum name_form form = choose_form(config, *name, a);

	replace_name(config, name, form, a);
	if (*as != NULL && strchr(*as, '/') != NULL)
		replace_name(config, as, FORM_ADMIN, a);
	else if (*as != NULL && form != FORM_INTERNAL && !is_plainly_internal(*as))
		replace_name(config, as,
		             names_is_user_root(bytes_of(*name)) && !looks_internal(*as) ? FORM_USER : FORM_ADMIN, a);
}
