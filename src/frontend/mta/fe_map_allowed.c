/* fe_map_allowed.c - the map with which the spam filter asks whether a recipient has allowed a sender. */
#include "fe_map_private.h"
#include "registry.h"
#include "sender_lists.h"

static size_t count_allowing_targets(const struct address_targets *targets, struct bytes sender_line)
{
	const struct bytes sender = bytes_sub(sender_line, 0, sender_line.n - 1);
	struct registry_txn *t = registry_read();
	size_t count = 0;

	for (const struct address_target *target = targets->at; target < targets->at + targets->count; target++) {
		if (target->kind == TARGET_ACCOUNT)
			count += sender_lists_judge(sender_lists_of(t, bytes_of(target->user)), sender, sender_line) ==
			         SENDER_ALLOWED;
	}
	registry_end(&t);
	return count;
}

/* KEY is "SENDER RECIPIENT". The value is "all" or "some" of those who get the recipient's mail. */
enum fe_address_result fe_map_allowed(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	const struct bytes sender = bytes_sub(key, 0, bytes_find(key, ' ')), recipient = bytes_from(key, sender.n + 1);
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;
	struct buffer line = { 0 };
	size_t count = 0;

	if (recipient.n > 0 && recipient.n <= ADDRESS_MAX_LENGTH)
		result = fe_address_is_ours(l, recipient);
	if (result == FE_ADDRESS_FOUND)
		result = fe_address_resolve(l, recipient);
	buffer_add(&line, sender);
	buffer_add_u8(&line, '\n');
	if (result == FE_ADDRESS_FOUND && l->targets.count > 0)
		count = count_allowing_targets(&l->targets, buffer_bytes(&line));
	buffer_fini(&line);
	if (count > 0)
		buffer_add_str(value, count == l->targets.count ? "all" : "some");
	return result;
}
