/* store_dump.c - a partition's logical content as sorted text (docs/internals/formats.md, "Dump"). */
#include "dump_text.h"
#include "index.h"
#include "index_attribute.h"
#include "index_keywords.h"
#include "index_quota.h"
#include "index_seen.h"
#include "store_core.h"
#include "store_reader.h"
#include "store_records.h"
#include "store_tool.h"
#include "archive.h"
#include "index_archive.h"

/* False: the record of a body is missing or damaged. */
static bool dump_messages(struct store_view *v, struct kv_txn *t, const struct mailbox *m, FILE *out)
{
	struct view_messages it;
	struct keyword_walk walk;
	struct message msg;
	struct bytes name;
	bool has_bodies = true;

	store_view_messages(v, m->id, 1, &it);
	while (view_messages_next(&it, &msg)) {
		struct index_body b = { 0 };

		has_bodies = index_body(t, msg.body, &b) == KV_OK && has_bodies;
		(void)fprintf(
			out,
			"message uid=%u modseq=%llu flags=%02x internaldate=%lld size=%u body=%llu hash=%016llx keywords=",
			msg.uid, (unsigned long long)msg.modseq, msg.flags, (long long)msg.internaldate, msg.size,
			(unsigned long long)msg.body, (unsigned long long)b.hash);
		for (keyword_walk_begin(index_keywords(t, m), msg.keywords, &walk); keyword_walk_next(&walk, &name);) {
			dump_text(out, name);
			(void)fputc(',', out);
		}
		if (msg.savedate != 0)
			(void)fprintf(out, " savedate=%lld", (long long)msg.savedate);
		(void)fputc('\n', out);
	}
	view_messages_end(&it);
	return has_bodies;
}

/* What was expunged and is kept of mailbox M. */
static void dump_kept(struct kv_txn *t, const struct mailbox *m, FILE *out)
{
	struct index_scan scan;
	struct message msg;
	int64_t time;

	index_scan_kept(t, m->id, 0, &scan);
	while (index_next_kept(&scan, &msg, &time)) {
		(void)fprintf(out, "expunged uid=%u time=%lld internaldate=%lld size=%u body=%llu\n", msg.uid,
		              (long long)time, (long long)msg.internaldate, msg.size, (unsigned long long)msg.body);
	}
	index_scan_close(&scan);
}

/* Of mailbox ID and its messages; 0: of the server. */
static void dump_attributes(struct kv_txn *t, mailbox_id_t id, FILE *out)
{
	struct index_scan scan;
	struct attribute of;

	index_scan_mailbox_attributes(t, id, 0, &scan);
	while (index_next_attribute(&scan, &of)) {
		if (record_rules_of(of.user)->is_dumped == RECORD_NO)
			continue;
		(void)fprintf(out, "attribute uid=%u user=", of.uid);
		dump_text(out, of.user);
		(void)fprintf(out, " name=");
		dump_text(out, of.name);
		if (bytes_starts(of.name, BYTES_LIT(ATTRIBUTE_SECRET))) {
			(void)fprintf(out, " hash=%016llx\n", (unsigned long long)entry_hash(of.value));
			continue;
		}
		(void)fprintf(out, " value=");
		dump_text(out, of.value);
		(void)fputc('\n', out);
	}
	index_scan_close(&scan);
}

static void dump_block(const struct seen_block *b, FILE *out)
{
	for (unsigned i = 0, end; i < SEEN_BLOCK; i = end) {
		end = i + 1;
		while (end < SEEN_BLOCK && b->is_seen[end] == b->is_seen[i] && b->modseqs[end] == b->modseqs[i])
			end++;
		if (b->is_seen[i] || b->modseqs[i] != 0)
			(void)fprintf(out, "%s uids=%u:%u modseq=%llu\n", b->is_seen[i] ? "seen" : "unseen",
			              b->first + i, b->first + end - 1, (unsigned long long)b->modseqs[i]);
	}
}

/* What readers have seen of mailbox M. */
static void dump_seen(struct kv_txn *t, const struct mailbox *m, FILE *out)
{
	struct index_scan scan;
	struct seen_record r;

	index_scan_seen(t, m->id, &scan);
	while (index_next_seen(&scan, &r)) {
		if (r.is_block) {
			dump_block(&r.block, out);
			continue;
		}
		(void)fprintf(out, "reader user=");
		dump_text(out, r.user);
		(void)fprintf(out, " seen=%u modseq=%llu\n", r.seen, (unsigned long long)r.modseq);
	}
	index_scan_close(&scan);
}

static void put_limit(FILE *out, const char *name, const struct quota_limits *l, enum quota_resource r)
{
	if (l->is_limited[r])
		(void)fprintf(out, " %s=%llu", name, (unsigned long long)l->limit[r]);
	else
		(void)fprintf(out, " %s=-", name);
}

static void dump_quotas(struct kv_txn *t, FILE *out)
{
	struct index_scan scan;
	struct quota q;

	index_scan_quotas(t, BYTES_NONE, &scan);
	while (index_next_quota(&scan, &q)) {
		(void)fprintf(out, "quota ");
		dump_text(out, q.root);
		put_limit(out, "storage", &q.limits, QUOTA_STORAGE);
		put_limit(out, "message", &q.limits, QUOTA_MESSAGE);
		put_limit(out, "mailbox", &q.limits, QUOTA_MAILBOX);
		(void)fprintf(out, " bytes=%llu messages=%llu mailboxes=%llu\n",
		              (unsigned long long)q.used[QUOTA_STORAGE], (unsigned long long)q.used[QUOTA_MESSAGE],
		              (unsigned long long)q.used[QUOTA_MAILBOX]);
	}
	index_scan_close(&scan);
}

static void dump_subscriptions(struct kv_txn *t, FILE *out)
{
	struct index_scan scan;
	struct bytes user, name;

	index_scan_all_subscriptions(t, &scan);
	while (index_next_subscription(&scan, &user, &name)) {
		(void)fputs("subscription ", out);
		dump_text(out, user);
		(void)fputs("%00", out);
		dump_text(out, name);
		(void)fputc('\n', out);
	}
	index_scan_close(&scan);
}

/* False, also from the next: a record is damaged. */
static bool dump_places(struct kv_txn *t, lsn_t number, FILE *out)
{
	struct archive_place place;
	struct archived_body b;
	struct index_scan scan;
	bool ok = true;

	index_scan_archived_bodies(t, number, &scan);
	while (index_next_archived_body(t, &scan, &b) && (ok = archive_place_read(b.place, b.size, &place)))
		(void)fprintf(out, "place body=%llu size=%u hash=%016llx offset=%llu skip=%u\n",
		              (unsigned long long)b.body, b.size, (unsigned long long)b.hash,
		              (unsigned long long)place.offset, place.skip);
	return index_scan_end(&scan) && ok;
}

static bool dump_archive(struct kv_txn *t, FILE *out)
{
	struct archive_record r = { 0 };
	enum kv_result result;

	while ((result = index_next_archived(t, ARCHIVE_BY_NUMBER, r.number, &r)) == KV_OK) {
		(void)fprintf(out,
		              "object %s state=%d since=%lld size=%llu live=%llu key=%016llx claim=%016llx%016llx\n",
		              archive_object_name(r.object.id).text, (int)r.state, (long long)r.since,
		              (unsigned long long)r.object.size, (unsigned long long)r.live_bytes,
		              (unsigned long long)r.object.key, (unsigned long long)r.claim.holder,
		              (unsigned long long)r.claim.serial);
		if (!dump_places(t, r.number, out))
			return false;
	}
	return result == KV_NOT_FOUND;
}

static bool dump_view(struct store *s, FILE *out, struct fault *why)
{
	struct store_view *v = store_view_open(s, why);
	struct kv_txn *t;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool is_whole = true;

	if (v == NULL)
		return false;
	t = store_view_txn(v);
	(void)fprintf(out, "roost-dump 1\nlsn %llu\n", (unsigned long long)store_view_lsn(v));
	dump_attributes(t, 0, out);
	store_view_names(v, BYTES_NONE, &it);
	it.with_moving = true;
	while (view_names_next(&it, &name, &id)) {
		struct mailbox m;

		if (store_view_mailbox_by_id(v, id, &m, why) != STORE_OK)
			continue;
		(void)fprintf(out, "mailbox ");
		dump_text(out, m.name);
		(void)fprintf(
			out,
			" id=%llu uidvalidity=%u uidnext=%u highestmodseq=%llu exists=%u unseen=%u deleted=%u bytes=%llu acl=",
			(unsigned long long)m.id, m.uidvalidity, m.uidnext, (unsigned long long)m.highestmodseq,
			m.exists, m.unseen, m.deleted, (unsigned long long)m.bytes);
		dump_text(out, m.acl);
		(void)fprintf(out, " partition=");
		dump_text(out, m.partition);
		if (m.object_id.n > 0)
			(void)fprintf(out, " mailboxid=%.*s", BYTES_FMT(m.object_id));
		(void)fputc('\n', out);
		is_whole = dump_messages(v, t, &m, out) && is_whole;
		dump_kept(t, &m, out);
		dump_attributes(t, m.id, out);
		dump_seen(t, &m, out);
	}
	view_names_end(&it);
	dump_quotas(t, out);
	dump_subscriptions(t, out);
	if (store_format_level(s) >= STORE_LEVEL_ARCHIVE)
		is_whole = dump_archive(t, out) && is_whole;
	is_whole = is_whole && !kv_has_failed(t) && it.result == STORE_OK;
	store_view_close(&v);
	if (!is_whole)
		return fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
	return ferror(out) == 0 || fault_set(why, FAULT_OPERATOR, "the dump cannot be written");
}

bool store_dump_open(struct store *s, FILE *out, struct fault *why)
{
	return dump_view(s, out, why);
}

bool store_dump(const struct store_options *options, FILE *out, struct fault *why)
{
	struct store *s = store_open_reader(options, NULL, why);
	bool ok = s != NULL && dump_view(s, out, why);

	store_close_reader(s);
	return ok;
}
