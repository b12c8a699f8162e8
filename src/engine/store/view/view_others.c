/* view_others.c - walks over the rows whose keys begin with a mailbox's number. */
#include "view_others.h"

#include "index_attribute.h"
#include "store_records.h"
#include "store_view_private.h"

void store_view_each_attribute(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, view_attribute_fn *fn,
                               void *arg)
{
	struct index_scan scan;
	struct attribute of;

	v = view_part(v, &mailbox);
	index_scan_attributes(v->txn, mailbox, uid, &scan);
	while (index_next_attribute(&scan, &of)) {
		if (record_kind_of(of.user) == RECORD_LEDGER)
			index_skip_user_attributes(v->txn, mailbox, uid, of.user, &scan);
		else
			fn(arg, &of);
	}
	index_scan_close(&scan);
}

void store_view_each_reader(struct store_view *v, mailbox_id_t mailbox, view_reader_fn *fn, void *arg)
{
	struct index_scan scan;
	struct seen_record r;

	v = view_part(v, &mailbox);
	index_scan_seen(v->txn, mailbox, &scan);
	while (index_next_seen(&scan, &r)) {
		if (!r.is_block && r.user.n > 0)
			fn(arg, r.user, r.modseq);
	}
	index_scan_close(&scan);
}

bool store_view_shares_seen(struct store_view *v, mailbox_id_t mailbox)
{
	v = view_part(v, &mailbox);
	return index_is_seen_common(v->txn, mailbox);
}

uint64_t store_view_count_kept(struct store_view *v, mailbox_id_t mailbox)
{
	struct index_scan scan;
	struct message m;
	int64_t time;
	uint64_t count = 0;

	v = view_part(v, &mailbox);
	index_scan_kept(v->txn, mailbox, 0, &scan);
	while (index_next_kept(&scan, &m, &time))
		count++;
	index_scan_close(&scan);
	return count;
}

mailbox_id_t store_view_next_mailbox(struct store_view *v, mailbox_id_t after)
{
	return index_next_mailbox(v->txn, after);
}

bool store_view_has_failed(const struct store_view *v)
{
	while (v != NULL && !kv_has_failed(v->txn))
		v = v->next;
	return v != NULL;
}
