/* uidl.c - a message's own id, else the format of its mailbox. Both are attributes, and so move with it. */
#include "uidl.h"

#include "chars.h"
#include "import.h"

#define UIDL_MAX 70

/* Users can set the annotation. */
static bool can_be_uidl(struct bytes text)
{
	return chars_are_visible_except(text, "") && text.n > 0 && text.n <= UIDL_MAX;
}

void uidl_write(struct store_view *v, const struct pop3_drop *drop, uint32_t uid, struct buffer *to)
{
	const struct bytes own = store_view_value(v, drop->mailbox, uid, BYTES_LIT(""), BYTES_LIT(IMPORT_OWN_UIDL));
	const struct bytes format = store_view_value(v, drop->mailbox, 0, BYTES_LIT(IMPORT_USER),
	                                             BYTES_LIT(IMPORT_UIDL));

	if (can_be_uidl(own))
		buffer_add(to, own);
	else if (bytes_equal_nocase_str(format, "uidonly"))
		buffer_add_u64(to, uid);
	else if (bytes_equal_nocase_str(format, "dovecot"))
		buffer_addf(to, "%08x%08x", uid, drop->uidvalidity);
	else
		buffer_addf(to, "%u%c%u", drop->uidvalidity, bytes_equal_nocase_str(format, "courier") ? '-' : '.',
		            uid);
}
