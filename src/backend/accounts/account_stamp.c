/* account_stamp.c - the value of a stamp is "ID GENERATION". */
#include "account_stamp.h"

#include <inttypes.h>
#include <string.h>

#include "account_records.h"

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
	struct fault why;

	*stamp_r = (struct account_stamp){ .generation = 0 };
	if (store_view_attribute(v, inbox, &of, &value, &why) != STORE_OK ||
	    bytes_find(value, ' ') != ACCOUNT_ID_LENGTH ||
	    !bytes_to_u64(bytes_from(value, ACCOUNT_ID_LENGTH + 1), UINT64_MAX, &stamp_r->generation))
		return false;
	memcpy(stamp_r->id, value.p, ACCOUNT_ID_LENGTH);
	return true;
}
