/* user_job.c - one connection to the mupdate server, which tells what is under way, takes the job, and tells when each
 * server has done its part. */
#include "user_job.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "cluster.h"
#include "job_watch.h"
#include "move_jobs.h"
#include "names.h"
#include "option_words.h"
#include "registry_remote.h"
#include "user_name.h"
#include "words.h"
#include "domain.h"
#include "user_domain.h"

#define UNAVAILABLE "[UNAVAILABLE] " /* such a refusal may leave the outcome open */
#define JOB_START_MS 30000

struct job_visit {
	struct job_watch watch;
	struct buffer options;
	struct bytes from, to;       /* internal names; FROM is empty: only list */
	struct buffer missing, down; /* who has yet to do its part, once it has begun */
	struct buffer id, heard_id;  /* of the job that has begun; of the one that MISSING and DOWN belong to */
	struct fault *why;
	struct printer *out; /* for the list */
	bool has_begun, is_quiet;
};

static void print_words(struct bytes words, struct bytes but, const char *behind)
{
	struct bytes word;

	while (words_next(&words, &word)) {
		if (!bytes_has_word(but, word))
			(void)printf("%.*s: %s\n", BYTES_FMT(word), behind);
	}
	(void)fflush(stdout);
}

/* Who is down is not waited for. */
static void end_if_settled(struct job_visit *v)
{
	struct bytes down = buffer_bytes(&v->down);

	if (!v->has_begun || !bytes_equal(buffer_bytes(&v->heard_id), buffer_bytes(&v->id)) ||
	    !bytes_equal(buffer_bytes(&v->missing), down))
		return;
	if (!v->is_quiet)
		print_words(down, BYTES_NONE, "is down, and will do its part automatically when it is back");
	directory_call_end(&v->watch.call, DIRECTORY_OK);
}

static void answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct job_visit *v = arg;

	if (directory_call_is_over(&v->watch.call) || outcome == MUPDATE_OUTCOME_LOST)
		return;
	if (outcome == MUPDATE_OUTCOME_OK) {
		v->has_begun = true;
		buffer_add(&v->id, text);
		directory_call_set_timeout(&v->watch.call, JOB_QUIET_MS);
		end_if_settled(v);
		return;
	}
	if (bytes_starts(text, BYTES_LIT(UNAVAILABLE)))
		(void)fault_set(v->why, FAULT_TRANSIENT, "%.*s", BYTES_FMT(job_text_without_code(text)));
	else
		(void)fault_set(v->why, FAULT_CLIENT, "%.*s; nothing was changed",
		                BYTES_FMT(job_text_without_code(text)));
	directory_call_end(&v->watch.call, DIRECTORY_REFUSED);
}

static const struct table_column job_columns[] = {
	{ .key = "mailbox" }, { .key = "action" },       { .key = "new_name" },    { .key = "source" },
	{ .key = "target" },  { .key = "copied_bytes" }, { .key = "total_bytes" }, { .key = "moved" },
	{ .key = "note" },    { .key = "waits_for" },    { .key = "down" },        { 0 },
};

static void list_job(struct job_visit *v, const struct user_job_line *job)
{
	const bool is_move = job->kind == USER_JOB_MOVE;
	const char *action = is_move ? "move" : job->to.n > 0 ? "rename" : "delete";
	char *target = is_move ? move_job_target(job) : NULL, *progress = is_move ? move_job_progress(job) : NULL;

	PRINTER_ROW(v->out, cell_text(job->from), cell_str(action), cell_optional(is_move ? BYTES_NONE : job->to),
	            cell_optional(job->source), cell_str(target), cell_number(job->copied), cell_number(job->total),
	            cell_bool(job->is_moved), cell_optional(job->note), cell_text(job->missing), cell_text(job->down));
	printer_text(v->out, "%.*s\t", BYTES_FMT(job->from));
	if (is_move)
		printer_text(v->out, "from %.*s to %s\t%s", BYTES_FMT(job->source), target,
		             job->is_moved ? "moved; " : progress);
	else
		printer_text(v->out, "%s%.*s\t", job->to.n > 0 ? "to " : "deleted", BYTES_FMT(job->to));
	if (!is_move || job->is_moved)
		printer_text(v->out, "waits for %.*s", BYTES_FMT(job->missing));
	printer_text(v->out, "%s%.*s\n", job->down.n > 0 ? "; down: " : "", BYTES_FMT(job->down));
	free(target);
	free(progress);
}

static void on_user_job(void *arg, const struct user_job_line *job)
{
	struct job_visit *v = arg;

	if (v->from.n == 0) {
		list_job(v, job);
		return;
	}
	if (!bytes_equal(job->from, v->from) || !bytes_equal(job->to, v->to))
		return;
	/* The directory may announce the job before it answers with the id, or an earlier job with the same names. */
	if (v->has_begun && !bytes_equal(job->id, buffer_bytes(&v->id)))
		return;
	if (v->has_begun)
		directory_call_set_timeout(&v->watch.call, JOB_QUIET_MS);
	if (!v->is_quiet && bytes_equal(job->id, buffer_bytes(&v->heard_id)))
		print_words(buffer_bytes(&v->missing), job->missing, "done");
	buffer_clear(&v->heard_id);
	buffer_add(&v->heard_id, job->id);
	buffer_clear(&v->missing);
	buffer_add(&v->missing, job->missing);
	buffer_clear(&v->down);
	buffer_add(&v->down, job->down);
	end_if_settled(v);
}

/* All that are under way were told. */
static void on_user_jobs(void *arg)
{
	struct job_visit *v = arg;
	const struct bytes args[] = { v->from, v->to, buffer_bytes(&v->options) };

	if (v->from.n == 0) {
		if (v->out->rows == 0)
			printer_text(v->out, "no user is being renamed, deleted or moved\n");
		directory_call_end(&v->watch.call, DIRECTORY_OK);
	} else if (!v->watch.has_listed) {
		directory_call_set_timeout(&v->watch.call, JOB_START_MS);
		(void)directory_call_send(&v->watch.call, (struct directory_command){ "XUSER", args, 3 }, answered, v);
	}
	v->watch.has_listed = true;
}

static const struct mupdate_client_events events = { .on_user_job = on_user_job, .on_user_jobs = on_user_jobs };

static bool visit(struct job_visit *v, const struct config *config)
{
	const enum directory_outcome outcome = job_watch_run(&v->watch, config, "rename or delete users", &events, v,
	                                                     v->why);
	const char *advice = v->has_begun ? "; the job continues: see `roost user jobs`"
	                                  : ": `roost user jobs` shows whether the job has started";

	if (outcome == DIRECTORY_LATE && v->has_begun)
		return fault_set(v->why, FAULT_TRANSIENT, "no progress from %.*s for a long time%s",
		                 BYTES_FMT(buffer_bytes(&v->missing)), advice);
	if (outcome == DIRECTORY_LATE)
		return fault_set(v->why, FAULT_TRANSIENT, "the mupdate server has not responded in time%s", advice);
	if (outcome == DIRECTORY_LOST)
		return fault_set(v->why, FAULT_TRANSIENT, "the connection to the mupdate server was lost%s%s",
		                 v->has_begun ? "" : " before it responded", advice);
	return outcome == DIRECTORY_OK;
}

static bool follow_user_job(const struct config *config, struct job_visit v, bool purges, struct buffer *postponed)
{
	bool ok;

	if (purges)
		option_words_add(&v.options, "purge", BYTES_LIT("1"));
	ok = visit(&v, config);
	if (postponed != NULL)
		buffer_add(postponed, buffer_bytes(&v.missing));
	buffer_fini(&v.options);
	buffer_fini(&v.missing);
	buffer_fini(&v.down);
	buffer_fini(&v.id);
	buffer_fini(&v.heard_id);
	return ok;
}

/* FROM and TO are INBOXes. */
static bool run_job(const struct config *config, struct bytes from, struct bytes to, bool purges,
                    struct buffer *postponed, struct fault *why)
{
	return follow_user_job(config, (struct job_visit){ .from = from, .to = to, .why = why }, purges, postponed);
}

bool user_job_purge(const struct config *config, struct bytes inbox, struct fault *why)
{
	return follow_user_job(config, (struct job_visit){ .from = inbox, .why = why, .is_quiet = true }, true, NULL);
}

/* Whether the INBOXes differ, but their users' names do not. */
static bool keeps_name(struct bytes from, struct bytes to)
{
	const struct names any = { 0 };
	struct buffer old = { 0 }, new = { 0 };
	const bool is_kept = !bytes_equal(from, to) && names_owner(&any, from, &old) && names_owner(&any, to, &new) &&
	                     bytes_equal(buffer_bytes(&old), buffer_bytes(&new));

	buffer_fini(&old);
	buffer_fini(&new);
	return is_kept;
}

/* Rights and subscriptions are stored by the user's name, and a job needs two different ones. */
static bool rename_in_two_steps(const struct config *config, struct bytes from, struct bytes to, const char *user,
                                struct fault *why)
{
	struct buffer inbox = { 0 }, name = { 0 };
	bool ok;

	buffer_addf(&inbox, "%.*s-renaming", BYTES_FMT(to));
	(void)names_owner(&(struct names){ 0 }, buffer_bytes(&inbox), &name);
	(void)printf("renaming %s to %.*s, and then back\n", user, BYTES_FMT(buffer_bytes(&name)));
	ok = run_job(config, from, buffer_bytes(&inbox), false, NULL, why) &&
	     (run_job(config, buffer_bytes(&inbox), to, false, NULL, why) ||
	      fault_context(why, "run `roost user rename %.*s %s` when all servers are up; the second step failed",
	                    BYTES_FMT(buffer_bytes(&name)), user));
	buffer_fini(&inbox);
	buffer_fini(&name);
	return ok;
}

bool user_job_run(const struct config *config, const char *from, const char *to, bool purges, struct buffer *postponed,
                  struct fault *why)
{
	struct buffer old = { 0 }, new = { 0 };
	/* With `virtdomains`, a user who is outside the domain can be renamed or deleted, too. */
	bool ok = (user_job_inbox(config, from, false, &old, why) || (old.n > 0 && user_names_have_domains(config))) &&
	          (to == NULL ||
	           ((user_name_same(config, bytes_of(from), bytes_of(to)) || user_check_address(bytes_of(to), why)) &&
	            user_job_inbox(config, to, true, &new, why)));

	if (ok && bytes_equal(buffer_bytes(&old), buffer_bytes(&new)))
		ok = fault_set(why, FAULT_CLIENT, "the old and the new name are the same user; nothing was changed");
	ok = ok && (keeps_name(buffer_bytes(&old), buffer_bytes(&new))
	                    ? rename_in_two_steps(config, buffer_bytes(&old), buffer_bytes(&new), to, why)
	                    : run_job(config, buffer_bytes(&old), buffer_bytes(&new), purges, postponed, why));
	/* A job waits only for backends, but frontends check logins against their own copies of the accounts. */
	if (ok)
		registry_remote_wait_once(config);
	buffer_fini(&old);
	buffer_fini(&new);
	return ok;
}

bool user_job_list(const struct config *config, struct printer *out, struct fault *why)
{
	struct job_visit v = { .why = why, .out = out };

	printer_list(out, "jobs", job_columns);
	return visit(&v, config);
}
