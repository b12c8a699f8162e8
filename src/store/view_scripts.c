/* view_scripts.c - reads the attributes that sieve_records.h describes. */
#include "view_scripts.h"

#include "sieve_records.h"

void store_view_scripts(struct store_view *v, mailbox_id_t inbox, struct view_scripts *it_r)
{
	const struct attribute of = { .user = BYTES_LIT(SCRIPTS_USER), .name = BYTES_LIT(SCRIPT_ACTIVE) };
	struct fault why;

	if (store_view_attribute(v, inbox, &of, &it_r->active, &why) != STORE_OK)
		it_r->active = BYTES_NONE;
	store_view_attributes(v, inbox, 0, of.user, &it_r->attributes);
}

bool view_scripts_next(struct view_scripts *it)
{
	struct attribute of;

	do {
		if (!view_attributes_next(&it->attributes, &of))
			return false;
	} while (of.name.p[0] != SCRIPT_MARK);
	it->name = bytes_from(of.name, 1);
	it->text = bytes_from(of.value, SCRIPT_DIGEST_SIZE);
	it->is_active = bytes_equal(it->name, it->active);
	return true;
}

enum store_result view_scripts_end(struct view_scripts *it)
{
	view_attributes_end(&it->attributes);
	return it->attributes.result;
}
