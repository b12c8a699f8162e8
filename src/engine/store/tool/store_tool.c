/* store_tool.c - listing mailboxes, and rebuilding the index; dump and verify have files of their own. */
#include "store_tool.h"

#include <stdlib.h>

#include "alloc.h"
#include "file.h"
#include "names.h"
#include "packs.h"
#include "partition_files.h"
#include "sieve_records.h"
#include "store_fill.h"
#include "store_pack_scan.h"
#include "store_reader.h"
#include "view_outbox.h"

bool store_each_mailbox(const struct store_options *options, store_mailbox_fn *fn, void *arg, struct fault *why)
{
	struct store *s = store_open_reader(options, NULL, why);
	struct store_view *v = s == NULL ? NULL : store_view_open(s, why);
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool ok = v != NULL;

	if (ok) {
		store_view_names(v, BYTES_NONE, &it);
		while (ok && view_names_next(&it, &name, &id)) {
			struct mailbox m;

			ok = store_view_mailbox_by_id(v, id, &m, why) == STORE_OK;
			if (ok)
				fn(arg, m.name, m.partition, m.acl);
		}
		view_names_end(&it);
	}
	store_view_close(&v);
	store_close_reader(s);
	return ok;
}

bool store_count_hidden(const struct store_options *options, const char *prefix, uint64_t *count_r, struct fault *why)
{
	struct store *s = store_open_reader(options, NULL, why);
	struct store_view *v = s == NULL ? NULL : store_view_open(s, why);
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool ok = v != NULL;

	*count_r = 0;
	if (ok) {
		store_view_names(v, bytes_of(prefix), &it);
		it.with_moving = true;
		while (view_names_next(&it, &name, &id))
			++*count_r;
		view_names_end(&it);
		ok = it.result == STORE_OK || fault_set(why, FAULT_OPERATOR, "the index is damaged: roost verify");
	}
	store_view_close(&v);
	store_close_reader(s);
	return ok;
}

bool store_count_jobs(const struct store_options *options, uint64_t *jobs_r, struct fault *why)
{
	struct store *s = store_open_reader(options, NULL, why);
	struct store_view *v = s == NULL ? NULL : store_view_open(s, why);
	struct outbox_tally tally = { .uid = 1 };
	struct mailbox m;
	enum store_result result = v == NULL ? STORE_FAILED : store_view_mailbox(v, BYTES_LIT(OUTBOX_NAME), &m, why);

	if (result == STORE_OK)
		store_view_tally_outbox(v, m.id, SIZE_MAX, &tally);
	*jobs_r = tally.jobs;
	store_view_close(&v);
	store_close_reader(s);
	return result != STORE_FAILED;
}

/* An intact catalog is kept, because it also describes the packs that are damaged or missing. */
static bool rebuild_catalog(struct store **s, const struct store_options *o, FILE *out, struct fault *why)
{
	char *catalog;
	int lock;
	bool ok;

	if (store_check_catalog(*s, NULL))
		return true;
	store_close(s);
	catalog = must_printf("%s/journal/" PACKS_DIR "/catalog", o->dir);
	lock = store_lock_stopped(o->dir, why);
	ok = lock >= 0 && store_remove_tree(catalog, 1, why);
	file_close(&lock);
	free(catalog);
	if (ok && (*s = store_open(o, why)) != NULL)
		(void)fprintf(out, "rebuilt the catalog of packs\n");
	return *s != NULL;
}

bool store_rebuild(const struct store_options *options, FILE *out, struct fault *why)
{
	struct store_options o = *options;
	uint64_t problems;
	struct store *s;

	o.rebuilds = true;
	s = store_open(&o, why);
	if (s == NULL || !rebuild_catalog(&s, options, out, why))
		return false;
	(void)fprintf(out, "rebuilt: %llu entries in the journal, applied up to %llu\n",
	              (unsigned long long)store_last_lsn(s), (unsigned long long)store_applied_lsn(s));
	store_close(&s);
	if (!store_check_filled(options->dir, NULL))
		return true;
	/* The index needs no body: what is wrong with one is found only by looking. */
	if (!store_verify_mail(options, out, &problems, why))
		return false;
	return problems == 0 ||
	       fault_set(
		       why, FAULT_OPERATOR,
		       "%s: the index was rebuilt, but the journal has %llu problems (above): restore this member from "
		       "another member",
		       options->dir, (unsigned long long)problems);
}
