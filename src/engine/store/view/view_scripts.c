/* view_scripts.c - reads the attributes that sieve_records.h describes. */
#include "view_scripts.h"

#include "index_attribute.h"
#include "sieve_records.h"
#include "store_view_private.h"

void store_view_scripts(struct store_view *v, mailbox_id_t inbox, struct view_scripts *it_r)
{
	it_r->active = store_view_value(v, inbox, 0, BYTES_LIT(SCRIPTS_USER), BYTES_LIT(SCRIPT_ACTIVE));
	store_view_attributes(v, inbox, 0, BYTES_LIT(SCRIPTS_USER), &it_r->attributes);
}

bool view_scripts_next(struct view_scripts *it)
{
	struct attribute of;

	/* All other names sort after those of scripts. */
	if (!view_attributes_next(&it->attributes, &of) || of.name.p[0] != SCRIPT_MARK)
		return false;
	it->name = bytes_from(of.name, 1);
	it->digest = bytes_sub(of.value, 0, SCRIPT_DIGEST_SIZE);
	it->text = bytes_from(of.value, SCRIPT_DIGEST_SIZE);
	it->is_active = bytes_equal(it->name, it->active);
	return true;
}

enum store_result view_scripts_end(struct view_scripts *it)
{
	view_attributes_end(&it->attributes);
	return it->attributes.result;
}

uint64_t store_view_script_id(struct store_view *v, mailbox_id_t inbox, struct bytes name)
{
	v = view_part(v, &inbox);
	return index_script_id(v->txn, inbox, name);
}

mailbox_id_t store_view_next_with_attributes(struct store_view *v, mailbox_id_t after)
{
	for (; v != NULL; v = v->next) {
		const mailbox_id_t from = v->number == partition_of(after) ? untagged(after) + 1 : 1;
		const mailbox_id_t id = v->number < partition_of(after) ? 0 : index_first_with_attributes(v->txn, from);

		if (id != 0)
			return tagged(v->number, id);
	}
	return 0;
}
