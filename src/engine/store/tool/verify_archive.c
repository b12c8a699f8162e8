/* verify_archive.c - a running member adds and deletes objects meanwhile. So whatever the listing lacks is requested
 * again, and a finding counts only if the object is still in use afterwards. */
#include "verify_archive.h"

#include <inttypes.h>
#include <time.h>

#include "archive_findings.h"
#include "archive_verify.h"
#include "store_archived.h"
#include "store_state.h"
#include "store_stubs.h"

struct archive_walk {
	struct store *store;
	struct archive_check *check;
	struct pace *pace;
	struct number_set *damaged;
	FILE *out;
	lsn_t followed; /* the member had acted on the changes up to this entry when the walk began */
	uint64_t objects, messages, awaited;
	bool lacks_label;
	struct archive_findings findings;
	struct number_set keys, retired_keys; /* of the objects in use, and of those that only backups may need */
};

static void report_archive_problem(struct archive_walk *w, const struct fault *why)
{
	w->check->problems++;
	(void)fprintf(w->out, "archive: %s\n", why->what);
}

static bool is_object_in_use(const struct archive_walk *w, const struct archive_record *r)
{
	struct archive_record now;
	const enum store_result result = store_archived(w->store, r->number, &now, NULL);

	return result == STORE_FAILED || (result == STORE_OK && now.live_bytes > 0);
}

/* Whether the member may still have to copy the object to its own directory. */
static bool may_be_uncopied(const struct archive_walk *w, const struct archive_record *r)
{
	return r->changed > w->followed && !object_store_is_bucket(w->check->archive->objects);
}

static enum archive_verdict check_listed_object(struct archive_check *c, const struct archive_object *o,
                                                struct fault *why)
{
	const struct archive_item *item = archive_listing_find(&c->listing, o->id, (struct archive_claim){ 0 });
	const struct archive_name name = archive_object_name(o->id);
	struct buffer header = { 0 };
	struct object_request get = {
		.method = OBJECT_GET, .name = name.text, .length = ARCHIVE_HEADER_SIZE, .to = &header
	};
	enum archive_verdict verdict;
	struct seal_key key;

	if (item != NULL && item->size == o->size && archive_object_key(c->archive->keys, o, &key, why))
		return ARCHIVE_INTACT;
	(void)object_store_send(c->archive->objects, &get);
	verdict = archive_judge_header(c->archive, o, &get, why);
	buffer_fini(&header);
	return verdict;
}

/* Those of BODIES that the member has no copy of. */
static bool find_stubs_among(struct store *s, const struct archived_body *bodies, size_t count,
                             struct number_set *stubs, struct fault *why)
{
	for (size_t i = 0; i < count; i++) {
		struct archived_body one = bodies[i];
		size_t copies = 1;

		if (!store_keep_local_bodies(s, &one, &copies, why))
			return false;
		if (copies == 0)
			number_set_add(stubs, one.body);
	}
	return true;
}

static enum archive_verdict check_object_once(struct archive_walk *w, const struct archive_object *o,
                                              const struct archived_body *bodies, size_t count, struct fault *why)
{
	if (!w->check->reads_objects)
		return check_listed_object(w->check, o, why);
	pace_rest(w->pace, o->size);
	return archive_verify(w->check->archive, o, bodies, count, why);
}

/* The second attempt follows the search for stubs, because a member copies an object before it makes them. Here and
 * below, false with WHY means that the walk cannot continue. */
static bool verify_used_object(struct archive_walk *w, const struct archive_record *r, struct arena *a,
                               struct fault *why)
{
	struct number_set stubs = { 0 };
	enum archive_verdict verdict;
	struct archived_body *bodies;
	size_t count;

	if (!store_archived_bodies(w->store, r->number, a, &bodies, &count, why))
		return false;
	verdict = check_object_once(w, &r->object, bodies, count, why);
	if (verdict == ARCHIVE_BROKEN || verdict == ARCHIVE_NO_KEY)
		verdict = find_stubs_among(w->store, bodies, count, &stubs, why)
		                  ? check_object_once(w, &r->object, bodies, count, why)
		                  : ARCHIVE_UNREACHABLE;
	if (verdict == ARCHIVE_INTACT) {
		w->objects++;
		w->messages += count;
	} else if (verdict == ARCHIVE_BROKEN && stubs.count == 0 && may_be_uncopied(w, r)) {
		w->awaited++;
	} else if (verdict != ARCHIVE_UNREACHABLE && is_object_in_use(w, r)) {
		report_archive_problem(w, why);
		number_set_add(&w->findings.objects, r->number);
		for (size_t i = 0; i < stubs.count; i++)
			number_set_add(w->damaged, stubs.at[i]);
	}
	number_set_fini(&stubs);
	return verdict != ARCHIVE_UNREACHABLE;
}

static bool verify_unlisted_claim(struct archive_walk *w, const struct archive_record *r, struct fault *why)
{
	const struct archive_name name = archive_claim_name(r->object.id, r->claim);
	struct object_request head = { .method = OBJECT_HEAD, .name = name.text };

	if (r->lender.holder != 0 || may_be_uncopied(w, r))
		return true;
	if (object_store_send(w->check->archive->objects, &head) == OBJECT_MISSING && is_object_in_use(w, r)) {
		(void)fault_set(why, FAULT_OPERATOR, "the claim %s is missing", name.text);
		number_set_add(&w->findings.claims, r->number);
		report_archive_problem(w, why);
	}
	*why = head.why;
	return head.result != OBJECT_FAILED;
}

/* False: it was not listed. */
static bool mark_item_known(struct archive_check *c, const struct archive_record *r, struct archive_claim claim)
{
	struct archive_item *item = archive_listing_find(&c->listing, r->object.id, claim);

	if (item != NULL)
		item->is_known = true;
	return item != NULL;
}

static bool walk_archive_records(struct archive_walk *w, struct fault *why)
{
	enum store_result result = STORE_OK;
	struct archive_record r = { 0 };
	bool ok = true;

	while (ok && (result = store_next_archived(w->store, r.number, &r, why)) == STORE_OK) {
		const bool has_claim = mark_item_known(w->check, &r, r.claim);
		struct arena a = { 0 };

		(void)mark_item_known(w->check, &r, (struct archive_claim){ 0 });
		if (r.state < ARCHIVE_EXPIRED)
			number_set_add(r.live_bytes > 0 ? &w->keys : &w->retired_keys, r.object.key);
		ok = r.live_bytes == 0 ||
		     (verify_used_object(w, &r, &a, why) && (has_claim || verify_unlisted_claim(w, &r, why)));
		arena_fini(&a);
	}
	return ok && result == STORE_GONE;
}

static void print_needed_keys(struct archive_walk *w, struct number_set *keys, const char *title)
{
	const uint64_t newest = keyring_newest(w->check->archive->keys);

	if (keys->count == 0 || config_string(w->check->archive->config, "archive_key_file") == NULL)
		return;
	number_set_sort(keys);
	(void)fprintf(w->out, "archive: %s:", title);
	for (size_t i = 0; i < keys->count; i++)
		(void)fprintf(w->out, "%s %016" PRIx64 " (%s)", i > 0 ? "," : "", keys->at[i],
		              keys->at[i] == newest ? "the newest" : "not the newest");
	(void)fputc('\n', w->out);
}

static void print_archive_summary(struct archive_walk *w)
{
	(void)fprintf(w->out, "archive: %" PRIu64 " object%s with %" PRIu64 " message%s: %s\n", w->objects,
	              w->objects == 1 ? "" : "s", w->messages, w->messages == 1 ? "" : "s",
	              w->check->reads_objects ? "intact" : "present, but not read");
	if (w->awaited > 0)
		(void)fprintf(w->out,
		              "archive: %" PRIu64 " objects are not copied yet; the member still has their messages\n",
		              w->awaited);
	if (w->check->label.identity != 0)
		number_set_add(&w->keys, w->check->label.key);
	print_needed_keys(w, &w->keys, "keys in use");
	print_needed_keys(w, &w->retired_keys, "keys of unused objects, which backups may need");
}

/* Earlier findings are kept, because a less thorough check does not repeat them. */
static void pass_findings_to_member(struct archive_walk *w)
{
	const char *dir = store_dir(w->store);
	struct fault why;

	if (!w->lacks_label && w->findings.objects.count == 0 && w->findings.claims.count == 0)
		return;
	(void)archive_findings_read(dir, &w->findings, &why);
	number_set_sort(&w->findings.objects);
	number_set_sort(&w->findings.claims);
	if (archive_findings_write(dir, &w->findings, &why))
		(void)fprintf(w->out,
		              "archive: the member will repair what it can, and report the rest in roost status\n");
	else
		(void)fprintf(w->out, "archive: the findings cannot be passed to the member: %s\n", why.what);
}

uint64_t verify_archive(struct store *s, struct archive_check *c, struct pace *pace, struct number_set *damaged,
                        FILE *out)
{
	const struct archive_totals totals = store_archive_totals(s);
	const struct archive_progress progress = totals.objects > 0 ? store_archive_progress(s)
	                                                            : (struct archive_progress){ 0 };
	struct archive_walk w = { .store = s, .check = c, .pace = pace, .damaged = damaged, .out = out };
	struct fault why;

	if (c != NULL)
		c->problems = 0;
	else if (totals.mail_bytes > 0)
		(void)fprintf(out, "archive: not checked\n");
	if (c == NULL || (c->archive == NULL && c->failure.kind == FAULT_NONE && totals.mail_bytes == 0))
		return 0;
	w.followed = progress.identity == c->label.identity || !c->label.is_renewed ? progress.done : 0;
	if (c->failure.kind != FAULT_NONE) {
		why = c->failure;
	} else if (c->archive == NULL) {
		(void)fault_set(&why, FAULT_OPERATOR, "mail is archived, but archive_url is not set");
	} else if (c->label.identity == 0 && totals.mail_bytes > 0) {
		w.lacks_label = true;
		(void)fault_set(&why, FAULT_OPERATOR,
		                "%s has no label; check archive_url, and that the disk is mounted",
		                object_store_url(c->archive->objects));
	} else if (totals.objects == 0 || walk_archive_records(&w, &why)) {
		const uint64_t holder = archive_holder(c->server, c->partition);

		number_set_add(&c->listing.holders, holder);
		if (totals.objects > 0)
			(void)fprintf(out, "archive: this partition is holder %016" PRIx64 "\n", holder);
		print_archive_summary(&w);
		why.kind = FAULT_NONE;
	}
	if (why.kind != FAULT_NONE) {
		(void)fault_context(&why, "cannot be checked");
		report_archive_problem(&w, &why);
		c->is_incomplete = true;
	}
	pass_findings_to_member(&w);
	archive_findings_fini(&w.findings);
	number_set_fini(&w.keys);
	number_set_fini(&w.retired_keys);
	return c->problems;
}

void archive_check_begin(struct archive_check *c, const struct config *config)
{
	struct fault why;

	if (!archive_open(config, &c->archive, &why) ||
	    (c->archive != NULL && (!archive_read_label(c->archive, &c->label, &why) ||
	                            !archive_listing_read(&c->listing, c->archive, &why)))) {
		c->failure = why;
		c->is_incomplete = true;
	}
}

static bool print_oldest_hold(struct archive_check *c, FILE *out, struct fault *why)
{
	struct tm utc;
	char text[40];
	int64_t hold;

	if (!archive_oldest_hold(c->archive, c->server, &hold, why))
		return false;
	if (hold != INT64_MAX && gmtime_r(&(time_t){ hold }, &utc) != NULL &&
	    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &utc) > 0)
		(void)fprintf(out, "archive: backups hold all objects that were in use since %s\n", text);
	return true;
}

bool archive_check_end(struct archive_check *c, FILE *out, struct fault *why)
{
	const bool ok = c->archive == NULL || c->is_incomplete ||
	                (print_oldest_hold(c, out, why) &&
	                 archive_listing_print_orphans(&c->listing, c->archive, out, why));

	if (!c->is_incomplete)
		archive_listing_print_holders(&c->listing, out);
	archive_listing_print_foreign(&c->listing, out);
	archive_listing_fini(&c->listing);
	archive_close(&c->archive);
	return ok;
}
