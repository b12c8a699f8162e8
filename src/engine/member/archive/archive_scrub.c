/* archive_scrub.c - reads the archive back on a schedule, and passes what it finds to the keeper, which repairs it.
 *
 * Two passes visit the objects that are in use. One requests only the header of each, which shows that it exists, has
 * the right size and can be decrypted. The other reads the contents, within archive_verify_budget. Both begin at most
 * once in verify_interval_s. A run of the job is one step of a pass. The progress is stored in a file; if that is lost,
 * the passes merely begin again. */
#include <stdlib.h>

#include "alloc.h"
#include "archive_verify.h"
#include "archiver_private.h"
#include "clock.h"
#include "file.h"
#include "json.h"

#define FIRST_CHECK_MS 600000 /* after the start, at most */
#define HEADER_STEP_MS 250
#define CONTENT_STEP_BYTES (4u << 20)
#define BUDGET_PERIOD_S 86400
#define CHECK_FILE_MAX 4096
/* A pass is overdue when the last complete one began this long and two intervals ago. */
#define HEADERS_OVERDUE_S (7 * 86400)
#define CONTENTS_OVERDUE_S (180 * 86400)

/* ---- on a pool thread ---- */

#define PROGRESS_WORDS(p) \
	{ \
		&(p)->identity, &(p)->headers.began, &(p)->headers.after, &(p)->headers.complete, \
			&(p)->contents.began, &(p)->contents.after, &(p)->contents.complete, &(p)->period_began, \
			&(p)->period_bytes \
	}

static bool read_check_progress(struct cursor *c, struct check_progress *p)
{
	uint64_t *const words[] = PROGRESS_WORDS(p);
	bool ok = true;

	for (size_t i = 0; ok && i < sizeof(words) / sizeof(words[0]); i++)
		ok = cursor_u64le(c, words[i]);
	return ok;
}

void archive_scrub_write(struct buffer *to, const struct check_progress *p)
{
	const uint64_t *const words[] = PROGRESS_WORDS(p);

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		buffer_add_u64le(to, *words[i]);
}

static char *check_file_path(const struct archiver *a)
{
	return must_printf("%s/archive-check", store_dir(a->store));
}

static void load_check_progress(const struct archiver *a, struct check_progress *p)
{
	uint64_t hash = 0;
	char *path = check_file_path(a);
	struct buffer file = { 0 };
	bool ok = file_read_all(path, CHECK_FILE_MAX, &file, NULL, NULL);
	struct cursor c = cursor_of(buffer_bytes(&file));

	ok = ok && cursor_u64le(&c, &hash) && hash == entry_hash(bytes_from(buffer_bytes(&file), sizeof(hash)));
	if (!ok || !read_check_progress(&c, p))
		*p = (struct check_progress){ 0 };
	buffer_fini(&file);
	free(path);
}

/* On a full disk, the checks continue from memory. */
static void save_check_progress(const struct archiver *a, const struct check_progress *p)
{
	struct buffer content = { 0 }, file = { 0 };
	char *path = check_file_path(a);

	archive_scrub_write(&content, p);
	buffer_add_u64le(&file, entry_hash(buffer_bytes(&content)));
	buffer_add(&file, buffer_bytes(&content));
	(void)file_replace(path, buffer_bytes(&file), 0600, NULL);
	buffer_fini(&content);
	buffer_fini(&file);
	free(path);
}

/* The next object in use after the number AFTER. Newer ones than FOLLOWED are still the keeper's task. */
static enum store_result next_checked_record(struct archiver *a, lsn_t after, struct archive_record *r,
                                             struct fault *why)
{
	enum store_result result;

	r->number = after;
	do
		result = store_next_archived(a->store, r->number, r, why);
	while (result == STORE_OK && (r->live_bytes == 0 || r->changed > a->check.followed));
	return result;
}

/* False: the verdict says nothing about the object. */
static bool note_verdict(struct archiver *a, const struct archive_record *r, enum archive_verdict verdict)
{
	if (verdict == ARCHIVE_BROKEN || verdict == ARCHIVE_NO_KEY)
		number_set_add(&a->check.found, r->number);
	return verdict != ARCHIVE_UNREACHABLE;
}

/* Each step advances PASS, and returns GONE at its end, or FAILED with WHY. */
static enum store_result check_some_headers(struct archiver *a, struct check_pass *pass, struct fault *why)
{
	struct archive_record records[ARCHIVE_BATCH];
	struct object_request gets[ARCHIVE_BATCH];
	struct archive_name names[ARCHIVE_BATCH];
	struct buffer headers[ARCHIVE_BATCH] = { { 0 } };
	enum store_result result = STORE_OK;
	size_t count = 0;

	for (lsn_t after = pass->after;
	     count < ARCHIVE_BATCH && (result = next_checked_record(a, after, &records[count], why)) == STORE_OK;
	     after = records[count++].number) {
		names[count] = archive_object_name(records[count].object.id);
		gets[count] = (struct object_request){ .method = OBJECT_GET,
			                               .name = names[count].text,
			                               .length = ARCHIVE_HEADER_SIZE,
			                               .to = &headers[count] };
	}
	if (count > 0)
		(void)object_store_send_all(a->archive->objects, gets, count);
	for (size_t i = 0; i < count; i++) {
		if (result != STORE_FAILED &&
		    note_verdict(a, &records[i], archive_judge_header(a->archive, &records[i].object, &gets[i], why)))
			pass->after = records[i].number;
		else
			result = STORE_FAILED;
		buffer_fini(&headers[i]);
	}
	return result;
}

/* The first object of a period is read whatever its size, so that a small budget does not stop the pass. */
static bool fits_budget(const struct archiver *a, uint64_t bytes)
{
	const uint64_t spent = a->check.progress.period_bytes;

	return spent == 0 || spent + bytes <= config_number(a->archive->config, "archive_verify_budget");
}

static enum store_result check_some_contents(struct archiver *a, struct check_pass *pass, struct fault *why)
{
	struct archive_scrub *c = &a->check;
	enum store_result result = STORE_OK;
	struct archive_record r;

	for (size_t count = 0; count < ARCHIVE_BATCH && c->step_bytes < CONTENT_STEP_BYTES; count++) {
		if ((result = next_checked_record(a, pass->after, &r, why)) != STORE_OK)
			break;
		c->next_size = r.object.size;
		if (!fits_budget(a, r.object.size))
			return STORE_OK;
		if (!note_verdict(a, &r, archive_verify(a->archive, &r.object, NULL, 0, why)))
			return STORE_FAILED;
		c->progress.period_bytes += r.object.size;
		c->step_bytes += r.object.size;
		pass->after = r.number;
	}
	c->next_size = 0;
	return result;
}

bool archive_scrub_run(struct archiver *a, struct fault *why)
{
	struct archive_scrub *c = &a->check;
	struct check_pass *pass = c->pass;
	struct archive_label label;
	enum store_result result;
	lsn_t after;

	if (pass == NULL) {
		load_check_progress(a, &c->progress);
		return c->is_loaded = true;
	}
	after = pass->after;
	if (after == 0)
		pass->began = (uint64_t)clock_wall_s();
	result = (pass == &c->progress.headers ? check_some_headers : check_some_contents)(a, pass, why);
	/* On a disk that is not mounted, every object seems to be missing. */
	if (c->found.count > 0 && !archive_check_label(a, c->site, false, &label, why)) {
		number_set_fini(&c->found);
		pass->after = after;
		result = STORE_FAILED;
	}
	if (result == STORE_GONE) {
		pass->after = 0;
		pass->complete = pass->began;
	}
	save_check_progress(a, &c->progress);
	return result != STORE_FAILED || fault_context(why, "the archive cannot be checked");
}

/* ---- on the writer loop ---- */

/* A time in the future is from a clock that was wrong. */
static bool has_elapsed(uint64_t since, uint64_t seconds)
{
	const uint64_t now = (uint64_t)clock_wall_s();

	return now < since || now - since >= seconds;
}

static bool is_pass_due(const struct archiver *a, const struct check_pass *pass)
{
	return pass->after != 0 || has_elapsed(pass->complete, config_number(a->archive->config, "verify_interval_s"));
}

static bool checks_contents(const struct archiver *a)
{
	const struct config *config = a->archive->config;

	return config_number(config, "archive_verify_budget") != 0 && config_number(config, "verify_rate") != 0;
}

static bool may_read_contents(struct archiver *a)
{
	struct archive_scrub *c = &a->check;

	if (has_elapsed(c->progress.period_began, BUDGET_PERIOD_S)) {
		c->progress.period_began = (uint64_t)clock_wall_s();
		c->progress.period_bytes = 0;
	}
	return checks_contents(a) && clock_mono_ms() >= c->contents_ms && fits_budget(a, c->next_size);
}

static struct check_pass *choose_check_pass(struct archiver *a)
{
	const uint64_t interval_ms = config_number(a->archive->config, "verify_interval_s") * 1000;
	struct check_progress *p = &a->check.progress;

	if (clock_mono_ms() < a->opened_ms + (interval_ms < FIRST_CHECK_MS ? interval_ms : FIRST_CHECK_MS))
		return NULL;
	if (is_pass_due(a, &p->contents) && may_read_contents(a) &&
	    (a->check.pass == &p->headers || !is_pass_due(a, &p->headers)))
		return &p->contents;
	return is_pass_due(a, &p->headers) ? &p->headers : NULL;
}

static void take_further_pass(struct check_pass *to, const struct check_pass *from, uint64_t now)
{
	if (from->complete <= now &&
	    (from->complete > to->complete || (from->complete == to->complete && from->after > to->after)))
		*to = *from;
}

/* Records have the same numbers on all members. Times in the future are from a clock that is wrong. */
static void take_further_progress(struct check_progress *to, const struct check_progress *from)
{
	const uint64_t now = (uint64_t)clock_wall_s();

	take_further_pass(&to->headers, &from->headers, now);
	take_further_pass(&to->contents, &from->contents, now);
	if (from->period_began > now || from->period_began < to->period_began)
		return;
	if (from->period_began > to->period_began || from->period_bytes > to->period_bytes)
		to->period_bytes = from->period_bytes;
	to->period_began = from->period_began;
}

bool archive_scrub_hear(struct archiver *a, struct cursor *c)
{
	struct check_progress p;

	if (!read_check_progress(c, &p))
		return false;
	if (p.identity != a->peers[a->writer->self].heard.identity)
		return true;
	if (p.identity != a->check.heard.identity)
		a->check.heard = (struct check_progress){ .identity = p.identity };
	take_further_progress(&a->check.heard, &p);
	return true;
}

void archive_scrub_advance(struct archiver *a)
{
	const struct archive_report *own = &a->peers[a->writer->self].heard;
	struct archive_scrub *c = &a->check;
	struct check_pass *pass = NULL;

	if (!archive_job_may_start(&a->check_job) || !a->has_label)
		return;
	if (a->totals.mail_bytes == 0 || archiver_shares_with_master(a)) {
		a->check_job.failure = (struct fault){ 0 };
		return;
	}
	if (c->is_loaded && c->progress.identity != own->identity) {
		c->progress.identity = own->identity;
		c->progress.headers = c->progress.contents = (struct check_pass){ 0 };
	}
	if (c->is_loaded && c->heard.identity == own->identity)
		take_further_progress(&c->progress, &c->heard);
	c->shown = c->progress;
	if (c->is_loaded && (own->done < a->totals.changed || (pass = choose_check_pass(a)) == NULL))
		return;
	c->pass = pass;
	c->site = a->site;
	c->followed = own->done;
	c->step_bytes = 0;
	a->check_job.not_before_ms = clock_mono_ms() + HEADER_STEP_MS;
	archive_job_start(&a->check_job);
}

void archive_scrub_end(struct archiver *a)
{
	const uint64_t rate = config_number(a->archive->config, "verify_rate");
	struct archive_scrub *c = &a->check;

	for (size_t i = 0; i < c->found.count; i++)
		number_set_add(&a->suspects, c->found.at[i]);
	number_set_fini(&c->found);
	if (c->step_bytes > 0 && rate > 0)
		c->contents_ms = clock_mono_ms() + c->step_bytes * 1000 / rate;
	c->shown = c->progress;
}

static void add_pass_age(struct buffer *to, const char *key, const struct check_pass *pass)
{
	const uint64_t now = (uint64_t)clock_wall_s();

	if (pass->complete != 0 && pass->complete <= now)
		json_key_u64(to, key, now - pass->complete);
}

/* A pass that cannot even begin has a failure, which the status shows. */
static bool is_pass_overdue(const struct archiver *a, const struct check_pass *pass, uint64_t allowance_s)
{
	const uint64_t since = pass->complete != 0 ? pass->complete : pass->began;

	return since != 0 && (uint64_t)clock_wall_s() >
	                             since + allowance_s + 2 * config_number(a->archive->config, "verify_interval_s");
}

/* The status of a replica leaves a shared archive to the master. */
static bool is_check_overdue(const struct archiver *a)
{
	return a->archive != NULL && a->totals.mail_bytes > 0 && !archiver_shares_with_master(a) &&
	       (is_pass_overdue(a, &a->check.shown.headers, HEADERS_OVERDUE_S) ||
	        (checks_contents(a) && is_pass_overdue(a, &a->check.shown.contents, CONTENTS_OVERDUE_S)));
}

void archive_scrub_status(const struct archiver *a, struct buffer *to)
{
	if (is_check_overdue(a))
		json_key_bool(to, "check_overdue", true);
	add_pass_age(to, "present_age_s", &a->check.shown.headers);
	add_pass_age(to, "verified_age_s", &a->check.shown.contents);
}
