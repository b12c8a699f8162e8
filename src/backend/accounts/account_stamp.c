/* account_stamp.c - the value of a stamp is "ID GENERATION", and that of a former owner's mark "ID NAME". */
#include "account_stamp.h"

#include <inttypes.h>
#include <string.h>

#include "account_records.h"

#define FORMER_OWNER "owner"

struct attribute_change account_stamp_removal(void)
{
	return (struct attribute_change){ .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT(ACCOUNT_STAMP) };
}

struct attribute_change account_stamp_change(const struct account *account, struct arena *a)
{
	struct attribute_change change = account_stamp_removal();

	change.value = bytes_of(arena_printf(a, "%s %" PRIu64, account->id, account->generation));
	change.is_set = true;
	return change;
}

bool account_stamp_read(struct store_view *v, mailbox_id_t inbox, struct account_stamp *stamp_r)
{
	const struct attribute of = { .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT(ACCOUNT_STAMP) };
	struct bytes value;

	*stamp_r = (struct account_stamp){ .generation = 0 };
	if (store_view_attribute(v, inbox, &of, &value, NULL) != STORE_OK ||
	    bytes_find(value, ' ') != ACCOUNT_ID_LENGTH ||
	    !bytes_to_u64(bytes_from(value, ACCOUNT_ID_LENGTH + 1), UINT64_MAX, &stamp_r->generation))
		return false;
	memcpy(stamp_r->id, value.p, ACCOUNT_ID_LENGTH);
	return true;
}

struct attribute_change former_owner_change(struct bytes account, struct bytes name, struct arena *a)
{
	const char *value = arena_printf(a, "%.*s %.*s", BYTES_FMT(account), BYTES_FMT(name));

	return (struct attribute_change){ .user = BYTES_LIT(ACCOUNT_USER),
		                          .name = BYTES_LIT(FORMER_OWNER),
		                          .value = bytes_of(value),
		                          .is_set = true };
}

struct bytes former_owner_of(struct store_view *v, mailbox_id_t mailbox, struct bytes name)
{
	const struct attribute of = { .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT(FORMER_OWNER) };
	struct bytes value;

	if (store_view_attribute(v, mailbox, &of, &value, NULL) != STORE_OK ||
	    !bytes_equal(bytes_from(value, bytes_find(value, ' ') + 1), name))
		return BYTES_NONE;
	return bytes_sub(value, 0, bytes_find(value, ' '));
}
