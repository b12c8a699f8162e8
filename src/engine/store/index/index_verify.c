/* index_verify.c - recomputes the counters and digests, and follows the references between records. */
#include "index_verify.h"

#include <string.h>

#include "arena.h"
#include "dump_text.h"
#include "imap_flags.h"
#include "index_archive.h"
#include "index_keywords.h"
#include "index_mentions.h"
#include "index_modseq.h"
#include "index_quota.h"
#include "index_seen.h"
#include "index_tables.h"
#include "map.h"

/* Counters of a mailbox against its messages, and references of bodies. */
struct verify {
	struct kv_txn *t;
	FILE *out;
	uint64_t problems, mailboxes, messages;
	uint64_t digest;  /* of the records seen */
	struct map roots; /* quota roots by name -> what their mailboxes come to, in ARENA */
	struct arena arena;
};

/* What the root of M has to have. */
static void add_to_root(struct verify *v, const struct mailbox *m)
{
	struct quota q;
	uint64_t *sum;

	if (index_quota_of(v->t, m->name, &q) != KV_OK)
		return;
	sum = map_get(&v->roots, q.root);
	if (sum == NULL) {
		sum = arena_zalloc(&v->arena, QUOTA_RESOURCES * sizeof(*sum));
		(void)map_put(&v->roots, q.root, sum);
	}
	sum[QUOTA_STORAGE] += m->bytes;
	sum[QUOTA_MESSAGE] += m->exists;
	sum[QUOTA_MAILBOX]++;
}

static void verify_quotas(struct verify *v)
{
	static const uint64_t none[QUOTA_RESOURCES];
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(v->t, T_QUOTA, BYTES_NONE, &key, &value);

	for (bool has = c != NULL; has; has = kv_next(c, &key, &value)) {
		struct quota q;
		const uint64_t *sum = map_get(&v->roots, key);

		v->digest += digest_of(key, value);
		if (index_quota(v->t, key, &q) == KV_OK &&
		    memcmp(q.used, sum == NULL ? none : sum, sizeof(none)) == 0 && index_has_below(v->t, key))
			continue;
		v->problems++;
		(void)fprintf(v->out, "quota root ");
		dump_text(v->out, key);
		(void)fprintf(v->out, ": its record is damaged, or its counters differ from its mailboxes\n");
	}
	kv_cursor_end(&c);
	map_fini(&v->roots);
	arena_fini(&v->arena);
}

static void report_problem(struct verify *v, const struct mailbox *m, const char *what)
{
	v->problems++;
	(void)fprintf(v->out, "mailbox ");
	dump_text(v->out, m->name);
	(void)fprintf(v->out, ": %s\n", what);
}

/* What a message adds to a sum by which the messages are compared with the list of changes. */
static uint64_t hash_change(modseq_t modseq, uint32_t uid)
{
	uint8_t key[KEY_MAX];

	return entry_hash(bytes_make(key, key_message(key, modseq, uid)));
}

static void verify_changes(struct verify *v, const struct mailbox *m, uint64_t sum)
{
	struct modseq_walk w;
	struct view_change c;

	modseq_walk_begin(v->t, m->id, 0, 0, &w);
	while (modseq_walk_next(&w, &c))
		sum -= c.is_gone ? 0 : hash_change(c.modseq, c.uid);
	if (sum != 0 || w.scan.is_damaged)
		report_problem(v, m, "the list of changes is damaged, or differs from the messages");
	modseq_walk_end(&w);
}

static void verify_mailbox(struct verify *v, const struct mailbox *m)
{
	struct mailbox sum = { 0 };
	struct index_scan scan;
	struct message msg;
	uint64_t changes = 0;

	index_scan_messages(v->t, m->id, 0, &scan);
	while (index_next_message(&scan, &msg)) {
		struct index_body b;

		changes += hash_change(msg.modseq, msg.uid);
		v->messages++;
		sum.exists++;
		sum.bytes += msg.size;
		sum.digest += index_message_digest(m->id, &msg);
		sum.unseen += (msg.flags & IMAP_FLAG_SEEN) == 0;
		sum.deleted += (msg.flags & IMAP_FLAG_DELETED) != 0;
		if (msg.uid >= m->uidnext || msg.modseq > m->highestmodseq)
			report_problem(v, m, "a message is beyond UIDNEXT or HIGHESTMODSEQ");
		if (index_body(v->t, msg.body, &b) != KV_OK || b.size != msg.size)
			report_problem(v, m, "a message has no body, or one of another size");
	}
	if (!index_scan_end(&scan))
		report_problem(v, m, "a message's record is damaged");
	v->mailboxes++;
	if (sum.exists != m->exists || sum.bytes != m->bytes || sum.unseen != m->unseen || sum.deleted != m->deleted ||
	    sum.digest != m->digest)
		report_problem(v, m, "the counters or the digest differ from the messages");
	else
		verify_changes(v, m, changes);
	if (!index_keywords_are_intact(v->t, m))
		report_problem(v, m, "the records of its keywords are damaged, or differ from the messages");
}

/* Each expunged message of MAILBOX has its body. Returns their number. */
static uint64_t verify_kept_of(struct verify *v, mailbox_id_t mailbox)
{
	struct index_scan scan;
	struct message m;
	struct index_body b;
	uint64_t count = 0;
	int64_t time;

	index_scan_kept(v->t, mailbox, 0, &scan);
	for (; index_next_kept(&scan, &m, &time); count++) {
		if (index_body(v->t, m.body, &b) == KV_OK && b.size == m.size)
			continue;
		v->problems++;
		(void)fprintf(v->out, "mailbox %llu: expunged message %u has no body, or one of another size\n",
		              (unsigned long long)mailbox, m.uid);
	}
	if (!index_scan_end(&scan)) {
		v->problems++;
		(void)fprintf(v->out, "mailbox %llu: the record of an expunged message is damaged\n",
		              (unsigned long long)mailbox);
	}
	return count;
}

/* Each expunged message also appears in the order of time. */
static void verify_kept(struct verify *v)
{
	struct index_scan scan;
	struct kept_message k;
	uint64_t count = 0, ordered = 0;

	for (mailbox_id_t id = 0, next; (next = scan_first_number(v->t, T_EXPUNGED, id + 1)) > id; id = next)
		count += verify_kept_of(v, next);
	index_scan_kept_by_time(v->t, 0, 0, &scan);
	while (index_next_kept_by_time(&scan, &k))
		ordered++;
	if (index_scan_end(&scan) && count == ordered)
		return;
	v->problems++;
	(void)fprintf(v->out, "%llu expunged messages are kept, but their order has %llu\n", (unsigned long long)count,
	              (unsigned long long)ordered);
}

/* What is said of something that is not there. */
static void verify_attributes(struct verify *v)
{
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(v->t, T_ATTRIBUTE, BYTES_NONE, &key, &value);

	for (bool has = c != NULL; has; has = kv_next(c, &key, &value)) {
		mailbox_id_t id = key_read_u64(key, 0);
		struct attribute of;
		struct mailbox m;
		struct message msg;

		v->digest += digest_of(key, value);
		if (index_decode_attribute(key, value, &of) &&
		    (id == 0 ? of.uid == 0 : index_mailbox(v->t, id, &m) == KV_OK) &&
		    (of.uid == 0 || index_message(v->t, id, of.uid, &msg) == KV_OK))
			continue;
		v->problems++;
		(void)fprintf(v->out, "mailbox %llu: an attribute of what is not there (message %u)\n",
		              (unsigned long long)id, key_read_u32(key, 8));
	}
	kv_cursor_end(&c);
}

/* How many messages of mailbox ID a block says are seen. UINT32_MAX: it speaks of one that is not there. */
static uint32_t count_seen(struct verify *v, mailbox_id_t id, const struct seen_block *b)
{
	struct message msg;
	uint32_t count = 0;

	for (unsigned i = 0; i < SEEN_BLOCK; i++) {
		if ((b->is_seen[i] || b->modseqs[i] != 0) && index_message(v->t, id, b->first + i, &msg) != KV_OK)
			return UINT32_MAX;
		count += b->is_seen[i];
	}
	return count;
}

/* A reader's own record comes first, then his blocks: LEFT is what it says and they have not said yet. */
static void verify_seen(struct verify *v)
{
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(v->t, T_SEEN, BYTES_NONE, &key, &value);
	struct seen_record r;
	uint32_t left = 0, seen;
	bool is_good = true;

	for (bool has = c != NULL; has; has = kv_next(c, &key, &value)) {
		v->digest += digest_of(key, value);
		if (!index_decode_seen(key, value, &r)) {
			is_good = false;
			continue;
		}
		seen = r.is_block ? count_seen(v, key_read_u64(key, 0), &r.block) : r.seen;
		is_good = is_good && seen != UINT32_MAX && (r.is_block ? seen <= left : left == 0);
		left = r.is_block ? left - seen : seen;
	}
	kv_cursor_end(&c);
	if (is_good && left == 0)
		return;
	v->problems++;
	(void)fprintf(v->out, "what readers have seen: a record is damaged, or differs from the messages\n");
}

/* The records of mailboxes, attributes, readers and quota roots, summed up already, and of subscriptions against their
 * sum. */
static void verify_digest(struct verify *v)
{
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(v->t, T_SUBSCRIPTION, BYTES_NONE, &key, &value);
	uint64_t all;

	for (bool has = c != NULL; has; has = kv_next(c, &key, &value))
		v->digest += digest_of(key, value);
	kv_cursor_end(&c);
	if (index_meta(v->t, "digest", &all) == KV_OK && all == v->digest)
		return;
	v->problems++;
	(void)fprintf(
		v->out,
		"the digest of all mailboxes, subscriptions, attributes, readers and quota roots is not that of their records\n");
}

static bool is_archive_record_consistent(struct kv_txn *t, const struct archive_record *r)
{
	struct archive_record found;
	struct archived_body b;
	struct index_scan scan;
	uint64_t bytes = 0;
	bool ok = true;

	index_scan_archived_bodies(t, r->number, &scan);
	while (index_next_archived_body(t, &scan, &b)) {
		ok = ok && archive_place_read(b.place, b.size, &(struct archive_place){ 0 });
		bytes += b.size;
	}
	return index_scan_end(&scan) && ok && bytes == r->live_bytes && (bytes == 0 || r->state == ARCHIVE_STORED) &&
	       index_next_archived(t, ARCHIVE_BY_CHANGE, r->changed - 1, &found) == KV_OK && found.number == r->number;
}

/* Check the copies of recalled bodies. Returns the size of the archived ones. */
static uint64_t verify_body_locations(struct verify *v)
{
	struct index_body b, copy;
	struct index_scan scan;
	uint64_t bytes = 0;
	lsn_t body;

	index_scan_bodies(v->t, 0, &scan);
	while (index_next_body(&scan, &body)) {
		if (index_body(v->t, body, &b) != KV_OK)
			continue;
		bytes += b.object != 0 ? b.size : 0;
		if (b.copy == 0 ||
		    (index_body(v->t, b.copy, &copy) == KV_OK && copy.hash == b.hash && copy.size == b.size))
			continue;
		v->problems++;
		(void)fprintf(v->out, "body of entry %llu: its recalled copy is missing or different\n",
		              (unsigned long long)body);
	}
	index_scan_close(&scan);
	return bytes;
}

static void verify_archive_records(struct verify *v)
{
	struct archive_totals totals, sum = { 0 };
	struct archive_record r = { 0 };
	enum kv_result result = index_archive_totals(v->t, &totals);

	if (result == KV_OK && totals.changed == 0)
		return;
	while ((result = index_next_archived(v->t, ARCHIVE_BY_NUMBER, r.number, &r)) == KV_OK) {
		index_add_to_archive_totals(&sum, &r, 1);
		if (is_archive_record_consistent(v->t, &r))
			continue;
		v->problems++;
		(void)fprintf(v->out, "archived object %llu: its record differs from its messages\n",
		              (unsigned long long)r.number);
	}
	sum.changed = totals.changed;
	if (verify_body_locations(v) == sum.mail_bytes && result == KV_NOT_FOUND &&
	    memcmp(&sum, &totals, sizeof(sum)) == 0)
		return;
	v->problems++;
	(void)fprintf(v->out, "the records of archived objects are damaged, or differ from their totals\n");
}

struct index_findings index_verify(struct kv_txn *t, FILE *out)
{
	struct verify v = { .t = t, .out = out };
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(v.t, T_MAILBOX, BYTES_NONE, &key, &value);

	for (bool has = c != NULL; has; has = kv_next(c, &key, &value)) {
		struct mailbox m;

		v.digest += digest_of(key, value);
		if (index_mailbox(v.t, key_read_u64(key, 0), &m) == KV_OK) {
			verify_mailbox(&v, &m);
			add_to_root(&v, &m);
		} else {
			v.problems++;
			(void)fprintf(out, "mailbox %llu: its record is damaged\n",
			              (unsigned long long)key_read_u64(key, 0));
		}
	}
	kv_cursor_end(&c);
	verify_attributes(&v);
	verify_seen(&v);
	verify_quotas(&v);
	verify_digest(&v);
	verify_kept(&v);
	verify_archive_records(&v);
	if (v.problems == 0 && !index_mentions_are_right(t)) {
		v.problems++;
		(void)fprintf(out, "the keys that find users' rights and private data differ from the records\n");
	}
	return (struct index_findings){ v.problems, v.mailboxes, v.messages };
}
