/* store_verify.c - checking the index against itself, the journal and the packs. */
#include <stdlib.h>
#include <unistd.h>

#include "checkpoint_file.h"
#include "entry.h"
#include "entry_placeholder.h"
#include "index.h"
#include "index_verify.h"
#include "store_core.h"
#include "store_damage.h"
#include "store_fill.h"
#include "store_message.h"
#include "store_pack.h"
#include "store_pack_scan.h"
#include "store_reader.h"
#include "store_repair.h"
#include "store_tool.h"
#include "verify_packs.h"
#include "verify_archive.h"

struct verify {
	struct store *s;
	struct kv_txn *t;
	FILE *out;
	uint64_t problems, bodies;
	struct damage_report found;
};

/* The bytes themselves were checked with the journal: what is left is that the index speaks of the same. */
static bool is_body(struct verify *v, lsn_t lsn)
{
	struct bytes head, body;
	struct arena a = { 0 };
	struct index_body b;
	struct entry e;
	struct fault why;
	bool ok = index_body(v->t, lsn, &b) == KV_OK && journal_find(&v->s->journal, lsn, &head, &body, &why) &&
	          index_body_fits(&b, body.n);

	if (ok && entry_read(head, body, false, &a, &e, &why))
		ok = e.type == ENTRY_APPEND && e.append.body_hash == b.hash && !entry_is_placeholder(&e) &&
		     (e.append.stub.size == 0 || b.object != 0 || b.copy != 0);
	else
		ok = ok && index_body_is(&b, body);
	arena_fini(&a);
	return ok;
}

/* Whether the index still has it: a daemon beside may have expunged it, and given its room back, since the snapshot. */
static bool is_still_there(const struct verify *v, lsn_t body)
{
	struct index_body b;
	struct kv_txn *t = kv_read(v->s->kv, NULL);
	bool is = t == NULL || index_body(t, body, &b) != KV_NOT_FOUND;

	kv_end(&t);
	return is;
}

static void verify_bodies(struct verify *v)
{
	const bool has_packs = store_format_level(v->s) >= STORE_LEVEL_PACKS;
	struct index_scan scan;
	lsn_t lsn;

	index_scan_bodies(v->t, 0, &scan);
	while (index_next_body(&scan, &lsn)) {
		v->bodies++;
		if (has_packs && (!store_journal_has(v->s, lsn) || store_is_packed(v->s, lsn)))
			continue;
		if (!is_body(v, lsn)) {
			if (!is_still_there(v, lsn))
				continue;
			v->problems++;
			number_set_add(&v->found.entries, lsn);
			(void)fprintf(v->out, "body of entry %llu: missing, or not the one that the index refers to\n",
			              (unsigned long long)lsn);
		}
	}
	index_scan_close(&scan);
}

/* A damaged checkpoint is only passed over, but whoever looks should know. */
static void verify_checkpoints(struct verify *v)
{
	lsn_t *lsns;
	size_t count;
	struct fault why;

	if (!checkpoint_list(v->s->journal.dir, &lsns, &count, &why))
		return;
	for (size_t i = 0; i < count; i++) {
		char *path = checkpoint_path(v->s->journal.dir, lsns[i]);
		struct checkpoint_reader r = { 0 };

		/* A running daemon may have removed it since. */
		if (!checkpoint_file_read(v->s->journal.dir, lsns[i], &r, &why) && access(path, F_OK) == 0) {
			v->problems++;
			(void)fprintf(v->out, "%s (the next start uses an older checkpoint; remove this one)\n",
			              why.what);
		}
		checkpoint_reader_fini(&r);
		free(path);
	}
	free(lsns);
}

static void verify_segment(struct verify *v, size_t i)
{
	struct journal *j = &v->s->journal;
	const uint64_t problems = journal_verify_segment(j, i, j->last, v->out);
	const lsn_t end = i + 1 < j->count ? j->segments[i + 1]->first : j->last + 1;
	struct buffer raw = { 0 };
	bool affects_mail = false;

	v->problems += problems;
	for (lsn_t lsn = j->segments[i]->first; problems > 0 && (lsn = journal_next(j, lsn)) < end; lsn++) {
		buffer_clear(&raw);
		if (store_entry_read(v->s, lsn, &raw, NULL) == STORE_DAMAGED) {
			number_set_add(&v->found.entries, lsn);
			affects_mail = affects_mail || !store_is_body_gone(v->s, lsn);
		}
	}
	/* A message that the other member has already archived is repaired in a pack, and not in its place. */
	if (problems > 0 && !affects_mail && !j->segments[i]->is_absent)
		(void)fprintf(v->out, "%s: no message is affected; `roost compact` removes the damaged bytes\n",
		              j->segments[i]->path);
	buffer_fini(&raw);
}

static void report_to_member(const struct verify *v)
{
	struct fault why;

	if (v->found.entries.count + v->found.packs.count == 0 && !v->found.wants_check)
		return;
	if (damage_report_send(v->s->dir, &v->found, &why))
		(void)fputs("the damage was reported to the member, which repairs what it can\n", v->out);
	else
		(void)fprintf(v->out, "the damage could not be reported to the member: %s\n", why.what);
}

static bool verify_store(const struct store_options *options, bool checks_all, struct archive_check *archive, FILE *out,
                         uint64_t *problems_r, struct fault *why)
{
	struct kv_txn *t = NULL;
	struct store *s = store_check_filled(options->dir, why) ? store_open_reader(options, &t, why) : NULL;
	struct verify v = { .s = s, .t = t, .out = out };
	struct index_findings found;
	struct pace pace;

	if (s == NULL)
		return false;
	found = index_verify(t, out);
	v.problems = found.problems;
	verify_bodies(&v);
	verify_checkpoints(&v);
	if (kv_has_failed(v.t)) {
		v.problems++;
		(void)fprintf(out, "the index cannot be read to its end\n");
	}
	kv_end(&v.t);
	v.found.wants_check = v.problems > v.found.entries.count;
	/* This takes longest, and needs no snapshot that keeps a daemon's index from using its pages again. */
	pace_init(&pace, options->verify_rate);
	s->journal.pace = &pace;
	for (size_t i = 0; i < s->journal.count; i++)
		verify_segment(&v, i);
	if (store_format_level(s) >= STORE_LEVEL_PACKS)
		v.problems += verify_packs(s, checks_all, &pace, &v.found, out);
	if (checks_all)
		v.problems += verify_archive(s, archive, &pace, &v.found.entries, out);
	store_print_damaged(s, &v.found.entries, out);
	if (checks_all)
		report_to_member(&v);
	damage_report_fini(&v.found);
	if (v.problems == 0)
		(void)fprintf(out, "ok: %llu entries, %llu applied, %llu mailboxes, %llu messages, %llu bodies\n",
		              (unsigned long long)s->journal.last, (unsigned long long)store_applied_lsn(s),
		              (unsigned long long)found.mailboxes, (unsigned long long)found.messages,
		              (unsigned long long)v.bodies);
	*problems_r = v.problems;
	store_close_reader(s);
	return true;
}

bool store_verify(const struct store_options *options, FILE *out, uint64_t *problems_r, struct fault *why)
{
	return verify_store(options, true, NULL, out, problems_r, why);
}

bool store_verify_with_archive(const struct store_options *options, struct archive_check *archive, FILE *out,
                               uint64_t *problems_r, struct fault *why)
{
	return verify_store(options, true, archive, out, problems_r, why);
}

bool store_verify_mail(const struct store_options *options, FILE *out, uint64_t *problems_r, struct fault *why)
{
	return verify_store(options, false, NULL, out, problems_r, why);
}
