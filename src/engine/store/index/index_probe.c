/* index_probe.c - the ranges of keys that belong to a user, a mailbox or a message. */
#include "index_probe.h"

#include "account_records.h"
#include "grants.h"
#include "index_archive.h"
#include "index_listed.h"
#include "index_quota.h"
#include "index_tables.h"
#include "quota.h"

#define PROBE_PAGE 4096u
#define ATTRIBUTE_PAGES 64 /* of one mailbox, which include its scripts */
#define NAMES_PER_PAGE 16  /* at least, if they are of usual length */
#define SLICE_PAGES 96     /* of each table */

static bool is_never_prefetched(struct bytes key)
{
	const struct bytes rest = bytes_from(key, sizeof(mailbox_id_t) + sizeof(uint32_t));

	return record_rules_of(bytes_sub(rest, 0, bytes_find(rest, '\0')))->is_prefetched == RECORD_NO;
}

static bool probe_between(const struct index_probe *p, size_t table, struct bytes from, struct bytes to,
                          size_t max_pages)
{
	const struct kv_range range = { .table = table,
		                        .from = from,
		                        .to = to,
		                        .max_pages = max_pages,
		                        .skips_value = table == T_ATTRIBUTE ? is_never_prefetched : NULL };

	return kv_probe(p->txn, &range, p->misses);
}

bool index_probe_prefix(const struct index_probe *p, size_t table, struct bytes prefix, size_t max_pages)
{
	return probe_between(p, table, prefix, prefix, max_pages);
}

static bool probe_one(const struct index_probe *p, size_t table, struct bytes key)
{
	return kv_probe(p->txn, &(struct kv_range){ .table = table, .from = key, .is_one_key = true }, p->misses);
}

/* The keys that begin with a number from FIRST to LAST. */
static bool probe_numbers(const struct index_probe *p, size_t table, uint64_t first, uint64_t last, size_t max_pages)
{
	uint8_t from[KEY_MAX], to[KEY_MAX];

	return probe_between(p, table, bytes_make(from, key_u64(from, first)), bytes_make(to, key_u64(to, last)),
	                     max_pages);
}

static void probe_end(const struct index_probe *p, size_t table)
{
	(void)probe_numbers(p, table, UINT64_MAX, UINT64_MAX, 0);
}

/* The last record is in the first row after TO (index_rows.h). Scans and editors also look at the next row. */
bool index_probe_rows(const struct index_probe *p, size_t table, struct bytes from, struct bytes to, size_t max_pages)
{
	const struct kv_range rows = {
		.table = table, .from = from, .to = to, .max_pages = max_pages, .keys_after = 1
	};

	return kv_probe(p->txn, &rows, p->misses);
}

static bool probe_uids(const struct index_probe *p, size_t table, mailbox_id_t mailbox, struct uid_range uids,
                       size_t max_pages)
{
	uint8_t from[KEY_MAX], to[KEY_MAX];
	const struct bytes first = bytes_make(from, key_message(from, mailbox, uids.first));
	const struct bytes last = bytes_make(to, key_message(to, mailbox, uids.last));

	/* The key of a mailbox's last row begins with the highest UID, so that row is within the range. */
	return uids.last == UINT32_MAX ? probe_between(p, table, first, last, max_pages)
	                               : index_probe_rows(p, table, first, last, max_pages);
}

/* The named records of "meta" follow the derived keys, and their mark is the first key. The other ranges are polled. */
void index_lock_pages(struct kv *kv)
{
	uint8_t server[KV_KEY_MAX];
	const struct bytes account = bytes_make(server, key_attributes(server, 0, 0, BYTES_LIT(ACCOUNT_USER)));
	const struct kv_range ranges[] = { { .table = T_ATTRIBUTE, .from = account, .to = account, .max_pages = 2 },
		                           { .table = T_META, .max_pages = 1 },
		                           { .table = T_META, .from = LISTED_KEY, .is_one_key = true },
		                           { .table = T_META, .from = BYTES_LIT("a"), .max_pages = 12 },
		                           { .table = T_EXPUNGED_ORDER, .max_pages = 1 },
		                           { .table = T_BODY, .from = BYTES_LIT("\xff"), .max_pages = 1 } };

	kv_lock_ranges(kv, ranges, sizeof(ranges) / sizeof(ranges[0]));
}

bool index_probe_name(const struct index_probe *p, struct bytes name)
{
	return probe_one(p, T_NAME, name);
}

bool index_probe_names(const struct index_probe *p, struct bytes prefix)
{
	return index_probe_prefix(p, T_NAME, prefix, 0);
}

bool index_probe_names_from(const struct index_probe *p, struct bytes from, size_t count)
{
	return probe_between(p, T_NAME, from, BYTES_NONE, 2 + count / NAMES_PER_PAGE);
}

bool index_probe_first_name(const struct index_probe *p, struct bytes from)
{
	return kv_probe(p->txn,
	                &(struct kv_range){ .table = T_NAME, .from = from, .is_one_key = true, .keys_after = 1 },
	                p->misses);
}

bool index_probe_groups(const struct index_probe *p, const struct names *names)
{
	return grants_probe_groups(p->txn, T_META, names, p->misses);
}

bool index_probe_scope(const struct index_probe *p, const struct grants_scope *scope, size_t max_names)
{
	return grants_probe_walk(p->txn, T_NAME, T_META, scope, max_names, p->misses);
}

void index_probe_quotas(const struct index_probe *p, struct bytes name)
{
	if (!index_has_quotas(p->txn))
		return;
	do {
		(void)probe_one(p, T_QUOTA, name);
	} while (quota_above(&name));
}

bool index_probe_subscriptions(const struct index_probe *p, struct bytes user)
{
	uint8_t key[KV_KEY_MAX];

	user = bytes_sub(user, 0, KV_KEY_MAX - 1);
	if (user.n > 0)
		memcpy(key, user.p, user.n);
	key[user.n] = '\0';
	return index_probe_prefix(p, T_SUBSCRIPTION, bytes_make(key, user.n + 1), 0);
}

bool index_probe_mailboxes(const struct index_probe *p, mailbox_id_t first, mailbox_id_t last)
{
	uint8_t key[KEY_MAX];
	const bool has_seen = probe_numbers(p, T_SEEN, first, last, 0);

	return (first == last ? probe_one(p, T_MAILBOX, bytes_make(key, key_u64(key, first)))
	                      : probe_numbers(p, T_MAILBOX, first, last, 0)) &&
	       has_seen;
}

/* The ledgers of FIRST, which is usually an INBOX, are left out, because they can have thousands of keys. */
void index_probe_mailbox_attributes(const struct index_probe *p, mailbox_id_t first, mailbox_id_t last)
{
	uint8_t end[KEY_MAX], ledgers[KV_KEY_MAX];
	const size_t n = key_attributes(ledgers, first, 0, BYTES_LIT(LEDGER_USER));

	ledgers[n] = 0;
	(void)probe_between(p, T_ATTRIBUTE, bytes_make(end, key_message(end, first, 0)), bytes_make(ledgers, n + 1),
	                    ATTRIBUTE_PAGES);
	ledgers[n] = UINT8_MAX;
	(void)probe_between(p, T_ATTRIBUTE, bytes_make(ledgers, n + 1), bytes_make(end, key_message(end, last, 0)),
	                    first == last ? ATTRIBUTE_PAGES : 0);
}

void index_probe_server_attributes(const struct index_probe *p, struct bytes user)
{
	uint8_t key[KV_KEY_MAX];
	const size_t n = key_attributes(key, 0, 0, user);

	if (n > 0)
		(void)index_probe_prefix(p, T_ATTRIBUTE, bytes_make(key, n), ATTRIBUTE_PAGES);
}

void index_probe_server_attribute(const struct index_probe *p, struct bytes user, struct bytes name)
{
	uint8_t key[KV_KEY_MAX];
	const size_t n = key_attribute(key, 0, &(struct attribute){ .user = user, .name = name });

	if (n > 0)
		(void)probe_one(p, T_ATTRIBUTE, bytes_make(key, n));
}

bool index_probe_messages(const struct index_probe *p, mailbox_id_t mailbox, struct uid_range uids, size_t max_bytes)
{
	return probe_uids(p, T_MESSAGE, mailbox, uids, max_bytes / PROBE_PAGE);
}

void index_probe_message_attributes(const struct index_probe *p, mailbox_id_t mailbox, struct uid_range uids)
{
	(void)probe_uids(p, T_ATTRIBUTE, mailbox, uids, 0);
}

bool index_probe_changes(const struct index_probe *p, mailbox_id_t mailbox, modseq_t first, modseq_t last,
                         size_t max_bytes)
{
	/* The changes of recent messages are only in their last block. */
	const bool has_last = probe_uids(p, T_MESSAGE, mailbox, (struct uid_range){ UINT32_MAX, UINT32_MAX }, 0);
	uint8_t from[KEY_MAX], to[KEY_MAX];

	return index_probe_rows(p, T_MODSEQ, bytes_make(from, key_modseq(from, mailbox, first, 0)),
	                        bytes_make(to, key_modseq(to, mailbox, last, UINT32_MAX)), max_bytes / PROBE_PAGE) &&
	       has_last;
}

/* A finder of bodies also reads the next record. */
bool index_probe_body(const struct index_probe *p, lsn_t body)
{
	struct index_body b;

	if (!probe_numbers(p, T_BODY, body, body, 0))
		return false;
	if (kv_count(p->txn, T_ARCHIVE) == 0 || index_body(p->txn, body, &b) != KV_OK)
		return true;
	return b.object != 0 ? index_probe_archived(p, b.object)
	                     : b.copy == 0 || probe_numbers(p, T_BODY, b.copy, b.copy, 0);
}

bool index_probe_kept(const struct index_probe *p, mailbox_id_t mailbox, struct uid_range uids)
{
	return probe_uids(p, T_EXPUNGED, mailbox, uids, 0);
}

bool index_probe_oldest_kept(const struct index_probe *p)
{
	return index_probe_prefix(p, T_EXPUNGED_ORDER, BYTES_NONE, 6);
}

void index_probe_slice(const struct index_probe *p, mailbox_id_t mailbox, uint32_t uid)
{
	uint8_t key[KEY_MAX];

	(void)probe_numbers(p, T_MAILBOX, mailbox, UINT64_MAX, SLICE_PAGES);
	(void)probe_between(p, T_MESSAGE, bytes_make(key, key_message(key, mailbox, uid)), BYTES_NONE, SLICE_PAGES);
}

/* Recording an operation may also look at the records after it. */
void index_probe_operation(const struct index_probe *p, const struct operation_id *id)
{
	if (id->number != 0)
		(void)probe_between(p, T_OPERATION, bytes_make(id->session, SESSION_ID_SIZE), BYTES_NONE, 2);
}

void index_probe_growth(const struct index_probe *p, enum index_growth growth)
{
	switch (growth) {
	case GROWS_BODIES:
		probe_end(p, T_BODY);
		probe_end(p, T_OP_ORDER);
		index_probe_expiring_deliveries(p);
		break;
	case GROWS_KEPT:
		probe_end(p, T_EXPUNGED_ORDER);
		break;
	case GROWS_MAILBOXES:
		probe_end(p, T_MAILBOX);
		probe_end(p, T_MESSAGE);
		probe_end(p, T_MODSEQ);
		probe_end(p, T_ATTRIBUTE);
		probe_end(p, T_SEEN);
		break;
	}
}
