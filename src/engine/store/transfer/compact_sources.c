/* compact_sources.c - finds the summaries of moved and copied messages in the mailbox with which their bodies are
 * packed.
 *
 * Making a summary from a packed message decompresses that message's block. A summary is much smaller, but is stored by
 * UID, so all summaries of the source have to be read once to find it. */
#include "catalog.h"
#include "compact_private.h"
#include "store_message.h"

/* So many summaries are read in the time of one message's block. */
#define SUMMARIES_PER_BLOCK 32

/* Append the UIDs of the summaries of SOURCE as uint32_t. False: there are more than MAX. */
static bool list_source_uids(struct kv_txn *catalog, mailbox_id_t source, size_t max, struct buffer *uids)
{
	struct pack_key at = { PACK_SUMMARIES, source, 0 }, end;
	struct bytes description;

	while (catalog_seek(catalog, at, &end, &description) && end.stream == at.stream && end.owner == source) {
		struct extent e;

		if (extent_read(description, &e)) {
			for (size_t i = 0; i < e.item_count; i++)
				buffer_add(uids, bytes_make(&(uint32_t){ (uint32_t)e.items[i].key }, sizeof(uint32_t)));
		}
		extent_fini(&e);
		if (uids->n / sizeof(uint32_t) > max)
			return false;
		if (!catalog_step_over(&at, end))
			break;
	}
	return true;
}

static void read_summary_source(struct summary_sources *s, struct message_lookup *l, struct kv_txn *catalog,
                                mailbox_id_t source)
{
	const size_t allowed = s->wanted * SUMMARIES_PER_BLOCK;
	struct buffer uids = { 0 };
	const bool is_cheaper = s->listed < allowed && list_source_uids(catalog, source, allowed - s->listed, &uids);
	const uint32_t *uid = (const void *)uids.p;
	const size_t count = uids.n / sizeof(*uid);

	(void)map_put_u64(&s->examined, source, s);
	s->listed += count;
	for (size_t i = 0; is_cheaper && i < count; i++) {
		const lsn_t body = lookup_summarized_body(l, source, uid[i]);

		if (body != 0)
			(void)map_put_u64(&s->uids, body, (void *)(uintptr_t)uid[i]);
	}
	buffer_fini(&uids);
}

bool summary_sources_find(struct summary_sources *s, struct message_lookup *l, struct kv_txn *catalog,
                          mailbox_id_t source, lsn_t body, struct summary *summary_r)
{
	struct message m = { .body = body };

	if (map_get_u64(&s->examined, source) == NULL)
		read_summary_source(s, l, catalog, source);
	m.uid = (uint32_t)(uintptr_t)map_get_u64(&s->uids, body);
	return m.uid != 0 && lookup_stored_summary(l, source, &m, true, summary_r) == PACK_OK;
}

void summary_sources_fini(struct summary_sources *s)
{
	map_fini(&s->examined);
	map_fini(&s->uids);
}
