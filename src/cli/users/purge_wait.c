/* purge_wait.c - each partition's master reports the number of its latest purge, and each member the number of the last
 * one that it has erased. */
#include "purge_wait.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "account_history.h"
#include "clock.h"
#include "cmd_quarantine.h"
#include "format_levels.h"
#include "health_figures.h"
#include "health_words.h"
#include "murder_health.h"
#include "purge_details.h"
#include "registry_remote.h"
#include "thread.h"
#include "user_domain.h"
#include "health_archive.h"

#define PURGE_POLL_US 250000
/* A member that is only restarting, or a failover, does not end the wait. */
#define ABSENT_WAIT_MS 3000

struct purge_survey {
	struct bytes postponed;
	const struct purge_start *start;
	json_t *numbers; /* as in START, but after the purge */
	json_t *printed; /* the last line about each member */

	/* Of the current round. */
	struct health *health;
	const char *absent; /* the members that cannot finish */
	bool is_working;
};

static void print_member_once(struct purge_survey *s, const char *name, const char *text)
{
	if (strcmp(json_get_text(s->printed, name), text) == 0)
		return;
	(void)json_object_set_new(s->printed, name, json_string(text));
	(void)printf("%s: %s\n", name, text);
	(void)fflush(stdout);
}

/* PARTITION is "" if the server has only one. */
static const json_t *page_of_partition(const struct health_daemon *d, const char *partition)
{
	return partition[0] == '\0' ? d->page : json_object_get(json_object_get(d->page, "partitions"), partition);
}

/* Add the numbers that SERVER's master reports to NUMBERS, unless it has them: later purges raise them. The result has
 * the server's numbers by partition, and is NULL if they are unknown. */
static json_t *note_purge_numbers(json_t *numbers, const struct health_server *server)
{
	json_t *master = server->serving == NULL ? NULL : server->serving->page, *own, *page;
	const char *partition;

	if (json_object_get(numbers, server->name) != NULL || json_object_get(master, "purge_requested") == NULL)
		return json_object_get(numbers, server->name);
	own = json_object();
	if (json_object_get(master, "partitions") == NULL)
		(void)json_object_set(own, "", json_object_get(master, "purge_requested"));
	json_object_foreach (json_object_get(master, "partitions"), partition, page)
		(void)json_object_set(own, partition, json_object_get(page, "purge_requested"));
	(void)json_object_set_new(numbers, server->name, own);
	return own;
}

static void add_absent(struct purge_survey *s, const char *name, const char *reason)
{
	s->absent = health_join(s->health, s->absent, health_say(s->health, "%s (%s)", name, reason));
}

static bool is_cut_off(const struct health_server *server, const struct health_daemon *m)
{
	return server->serving == NULL ||
	       json_is_false(json_object_get(health_peer(server->serving->page, m->name), "connected"));
}

static void survey_member(struct purge_survey *s, const struct health_server *server, const struct health_daemon *m,
                          json_t *numbers)
{
	struct health *h = s->health;
	const char *name = health_name(h, m), *activity = NULL, *not_erased = "", *partition;
	json_t *number;

	json_object_foreach (numbers, partition, number) {
		const json_t *page = page_of_partition(m, partition);

		if (page == NULL) {
			add_absent(s, name, m->life == HEALTH_DOWN ? "down" : "its status is not available");
			return;
		}
		if (json_integer_value(json_object_get(page, "purge_requested")) < json_integer_value(number) &&
		    is_cut_off(server, m)) {
			add_absent(s, name, "it follows no master");
			return;
		}
		if (json_integer_value(json_object_get(page, "purge_erased")) < json_integer_value(number))
			activity = json_get_text(page, "cleanup");
		if (json_get_text(page, "not_erased")[0] != '\0')
			not_erased = health_say(h, ", except in %s", json_get_text(page, "not_erased"));
	}
	if (health_archive(m).objects > 0)
		not_erased =
			health_say(h, "%s; any archived copies remain for archive_grace_s, and while backups hold them",
		                   not_erased);
	s->is_working = s->is_working || activity != NULL;
	if (activity == NULL)
		print_member_once(s, name, health_say(h, "erased%s", not_erased));
	else if (strstr(activity, "waiting: ") != NULL)
		print_member_once(s, name, health_say(h, "%s", strstr(activity, "waiting: ")));
	else
		print_member_once(s, name, "erasing");
}

/* A server whose numbers are the same as before has had nothing of the user, unless that was an earlier purge. */
static bool may_be_erasing(const struct purge_survey *s, const struct health_server *server, json_t *numbers)
{
	const char *partition;
	json_t *number;

	json_object_foreach (numbers, partition, number) {
		if (s->start->is_deleted && json_integer_value(number) != 0)
			return true;
	}
	return !json_equal(numbers, json_object_get(s->start->numbers, server->name));
}

static void survey_server(struct purge_survey *s, const struct health_server *server)
{
	const bool is_postponed = bytes_has_word(s->postponed, bytes_of(server->name));
	json_t *numbers = is_postponed ? NULL : note_purge_numbers(s->numbers, server);

	if (server->serving != NULL && server->serving->page != NULL &&
	    health_number(server->serving->page, "format_level") < STORE_LEVEL_ERASURE) {
		add_absent(s, server->name, "not all of its members are upgraded");
	} else if (numbers == NULL) {
		add_absent(s, server->name, is_postponed ? "down" : "its master's status is not available");
	} else if (may_be_erasing(s, server, numbers)) {
		HEALTH_EACH (m, server->members, server->count)
			survey_member(s, server, m, numbers);
	}
}

static void survey_members(struct purge_survey *s, struct health *h)
{
	s->health = h;
	s->absent = "";
	s->is_working = false;
	HEALTH_EACH (server, h->servers, h->server_count) {
		if (!server->is_cyrus)
			survey_server(s, server);
	}
}

static bool poll_members(struct purge_survey *s, const struct config *config, struct fault *why)
{
	uint64_t working_ms = clock_mono_ms();

	for (bool ok = true;; thread_sleep_us(PURGE_POLL_US)) {
		struct health h;
		const enum murder_health_result seen = murder_health(config, NULL, &h, why);

		if (seen != MURDER_SEEN) {
			if (seen != MURDER_UNSEEN)
				health_fini(&h);
			return fault_context(why, "the erasure continues, but its progress is not available");
		}
		survey_members(s, &h);
		working_ms = s->is_working ? clock_mono_ms() : working_ms;
		if (s->absent[0] != '\0' && clock_mono_ms() >= working_ms + ABSENT_WAIT_MS)
			ok = fault_set(
				why, FAULT_TRANSIENT,
				"the user is deleted, but the mail is not erased yet on %s; repeat this command to wait again",
				s->absent);
		s->is_working = ok && (s->is_working || s->absent[0] != '\0');
		health_fini(&h);
		if (!s->is_working)
			return ok;
	}
}

struct purged_search {
	const struct config *config;
	struct purge_start *start;
};

static bool find_purged_account(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct purged_search *s = arg;
	const struct bytes inbox = buffer_bytes(&s->start->inbox);
	struct account a;

	if (history_holder(t, s->config, inbox, &a) || history_still_deleted(t, inbox, &a)) {
		(void)snprintf(s->start->account, sizeof(s->start->account), "%s", a.id);
		s->start->is_deleted = a.state == ACCOUNT_DELETED;
	}
	return true;
}

void purge_wait_prepare(const struct config *config, const char *user, struct purge_start *start_r)
{
	struct health h;
	struct fault why;

	*start_r = (struct purge_start){ .numbers = json_object() };
	(void)user_job_inbox(config, user, false, &start_r->inbox, &why);
	/* Without an answer, waiting for all servers is the safe choice. */
	if (!registry_remote_try(config, find_purged_account, &(struct purged_search){ config, start_r }, &why))
		start_r->is_deleted = true;
	if (murder_health(config, NULL, &h, &why) == MURDER_UNSEEN)
		return;
	HEALTH_EACH (server, h.servers, h.server_count)
		(void)note_purge_numbers(start_r->numbers, server);
	health_fini(&h);
}

void purge_wait_fini(struct purge_start *start)
{
	buffer_fini(&start->inbox);
	json_decref(start->numbers);
}

static bool wait_for_members(const struct config *config, const struct purge_start *start, struct bytes postponed,
                             struct fault *why)
{
	struct purge_survey s = {
		.postponed = postponed, .start = start, .numbers = json_object(), .printed = json_object()
	};
	const bool ok = poll_members(&s, config, why);

	json_decref(s.numbers);
	json_decref(s.printed);
	return ok;
}

/* No member is reported as erased while a copy is known. If a quarantine cannot be read, the wait usually says why. */
bool purge_wait(const struct config *config, const struct purge_start *start, struct bytes postponed, struct fault *why)
{
	struct fault copies;
	const bool has_no_copies = quarantine_check_no_copies(config, bytes_of(start->account),
	                                                      buffer_bytes(&start->inbox), &copies);

	if ((has_no_copies || copies.kind != FAULT_CLIENT) &&
	    (!purge_wait_for_details(config, bytes_of(start->account), why) ||
	     !wait_for_members(config, start, postponed, why)))
		return false;
	if (!has_no_copies)
		*why = copies;
	return has_no_copies;
}
