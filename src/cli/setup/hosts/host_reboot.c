/* host_reboot.c - makes an orderly shutdown a short maintenance (docs/internals/hosts.md, "A reboot").
 *
 * The host puts a *notice* into its record, passes on its work, and removes the notice when it is back. The plan does
 * not change, so a maintenance of the operator's is neither begun nor ended here.
 *
 * Of two hosts that do not reach each other, the one with the directory has the service address. A notice with a proof
 * gives that right to the partner, and two files ensure that only one host has it at any time. */
#include "host_reboot.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "http_get.h"
#include "rotation.h"
#include "setup_apply.h"
#include "site_address.h"

/* The host with the directory has given its right away. This file outlasts the reboot. */
#define RIGHT_GIVEN_PATH HOST_STATE_DIR "/address-right-given"
/* This host has received the right. It loses that with a reboot of its own. */
#define RIGHT_RECEIVED_PATH ADDRESS_RUN_DIR "/right-received"

#define STATUS_ASK_MS 1500
#define NOTICE_ARRIVAL_MS 3000
#define MAX_NEW_NOTICE_AGE_S 120
#define MAX_ASKED_HOSTS 4
#define MAX_PARTNER_ANSWERS 180 /* one each second; a host that shuts down stops its frontend sooner */
#define STEP_WAIT_S "10"

enum host_course { COURSE_UNKNOWN, COURSE_LEAVES, COURSE_STAYS };

static const json_t *read_frontend_status(struct setup *s, const json_t *host)
{
	const char *name = setup_bracketed(s, json_get_text(host, "name"));

	if (json_get_text(host, "frontend")[0] == '\0')
		return NULL;
	return setup_keep_json(s, http_get_status_page(arena_printf(&s->arena, "%s:%d", name, SETUP_STATUS_PORT),
	                                               STATUS_ASK_MS));
}

/* What a frontend's STATUS has about the host NAME, or NULL. */
static const json_t *find_listed_host(const json_t *status, const char *name)
{
	return host_summary_find(json_object_get(status, "site_hosts"), "hosts", "name", name);
}

/* NULL: the site does not have exactly two hosts. */
static const json_t *find_partner(struct setup *s)
{
	const json_t *hosts = json_object_get(plan_summary(s), "hosts");

	if (json_array_size(hosts) != 2)
		return NULL;
	return json_array_get(hosts, plan_own_host(s) == json_array_get(hosts, 0) ? 1 : 0);
}

/* The directory and the frontends pass a notice on, and must not be able to make one. NULL: there is no key. */
static const char *prove_notice(struct setup *s, const char *host, uint64_t since)
{
	const char *text = arena_printf(&s->arena, "%s %llu", host, (unsigned long long)since);

	return plan_key_prove(s, "reboot", text, &(struct fault){ 0 });
}

static bool is_system_stopping(struct setup *s)
{
	const char *state = setup_run(s, SETUP_ARGS("systemctl", "show", "--property=SystemState", "--value"), NULL,
	                              NULL);

	return state != NULL && strcmp(state, "stopping") == 0;
}

/* Leaving. */

/* A notice from before the start of the host's frontend is that of an earlier reboot. */
static enum host_course ask_course(struct setup *s, const json_t *host)
{
	const json_t *status = read_frontend_status(s, host);
	const json_t *listed = find_listed_host(status, json_get_text(host, "name"));

	if (json_get_number(listed, "reboot") != 0 &&
	    json_get_number(listed, "reboot_age_s") < json_get_number(status, "uptime_s"))
		return COURSE_LEAVES;
	return json_get_flag(status, "ready") ? COURSE_STAYS : COURSE_UNKNOWN;
}

static enum host_course ask_other_hosts(struct setup *s)
{
	enum host_course best = COURSE_UNKNOWN;
	const json_t *host;
	size_t i, asked = 0;

	json_array_foreach (json_object_get(plan_summary(s), "hosts"), i, host) {
		enum host_course course;

		if (host == plan_own_host(s) || asked++ >= MAX_ASKED_HOSTS)
			continue;
		course = ask_course(s, host);
		if (course == COURSE_STAYS)
			return course;
		if (course == COURSE_LEAVES)
			best = course;
	}
	return best;
}

/* False: the partner must not get the right. */
static bool give_up_right(struct setup *s)
{
	if (find_partner(s) == NULL || !setup_exists(ADDRESS_SETTINGS_PATH))
		return false;
	return !json_get_flag(plan_own_host(s), "mupdate") || file_replace(RIGHT_GIVEN_PATH, BYTES_NONE, 0600, NULL);
}

static bool is_notice_at_partner(struct setup *s)
{
	const json_t *status = read_frontend_status(s, find_partner(s));

	return json_get_number(find_listed_host(status, json_get_text(plan_own_host(s), "name")), "reboot") != 0;
}

/* The directory may stop next, so the partner's copy of the registry must have the notice first. */
static void publish_notice(struct setup *s, bool gives_right)
{
	const uint64_t since = (uint64_t)clock_wall_s();
	const char *proof = gives_right ? prove_notice(s, json_get_text(plan_own_host(s), "name"), since) : NULL;
	struct fault why;
	uint64_t end;

	if (!host_report_reboot(s, since, proof, &why)) {
		(void)printf("warning: the other hosts may report this one as down: %s\n", why.what);
		return;
	}
	end = clock_mono_ms() + NOTICE_ARRIVAL_MS;
	while (proof != NULL && !is_notice_at_partner(s)) {
		if (!setup_pause_until(end))
			return;
	}
}

static void leave_site(struct setup *s)
{
	enum host_course others = ask_other_hosts(s);
	struct fault why;

	if (others == COURSE_UNKNOWN) {
		(void)printf("No other host serves, so this one keeps its work.\n");
		return;
	}
	publish_notice(s, others == COURSE_STAYS && give_up_right(s));
	(void)fflush(stdout);
	if (others == COURSE_LEAVES || ask_other_hosts(s) == COURSE_LEAVES) {
		host_reboot_reclaim_right();
		(void)printf("The other hosts are shutting down too, so this one keeps its work.\n");
		return;
	}
	if (host_pass_on_work(s, STEP_WAIT_S, &why))
		(void)printf("This host has passed on its work.\n");
	else
		(void)printf("warning: this host has not passed on all its work: %s\n", why.what);
}

void host_reboot_begin(void)
{
	struct setup s = { .arena.is_secret = true, .dir = SETUP_SITE_DIR };

	if (is_system_stopping(&s) && plan_revision_read(&s, &(struct fault){ 0 }) && plan_own_host(&s) != NULL) {
		(void)unlink(RIGHT_RECEIVED_PATH);
		if (!json_get_flag(plan_own_host(&s), "maintenance"))
			leave_site(&s);
	}
	setup_close(&s);
}

/* Returning. */

static bool is_host_back(struct setup *s)
{
	const json_t *own = plan_own_host(s);

	if (json_get_text(own, "frontend")[0] == '\0' || json_get_flag(own, "maintenance"))
		return true;
	return json_get_flag(read_frontend_status(s, own), "ready");
}

/* The partner gives the right up when its frontend no longer has the notice. */
static bool has_partner_seen_return(struct setup *s)
{
	const json_t *listed;

	if (find_partner(s) == NULL)
		return true;
	listed = find_listed_host(read_frontend_status(s, find_partner(s)), json_get_text(plan_own_host(s), "name"));
	return listed != NULL && json_get_number(listed, "reboot") == 0;
}

bool host_reboot_end(struct setup *s)
{
	if (!is_host_back(s) || is_system_stopping(s))
		return false;
	if (!host_report_reboot(s, 0, NULL, &(struct fault){ 0 }))
		return false;
	if (host_reboot_has_given_right() && !has_partner_seen_return(s))
		return false;
	host_reboot_reclaim_right();
	return true;
}

/* The right to the service address. */

bool host_reboot_has_given_right(void)
{
	return setup_exists(RIGHT_GIVEN_PATH);
}

bool host_reboot_has_received_right(void)
{
	return setup_exists(RIGHT_RECEIVED_PATH);
}

void host_reboot_reclaim_right(void)
{
	if (unlink(RIGHT_GIVEN_PATH) == 0)
		(void)file_sync_dir(HOST_STATE_DIR, NULL);
}

/* An old notice could be a repetition, or that of a host that has since taken its right back. */
static bool is_new_notice(struct setup *s, const json_t *listed, int64_t watched_since)
{
	const uint64_t since = json_get_number(listed, "reboot");
	const struct bytes given = json_get_bytes(listed, "reboot_proof");
	struct bytes right;

	if ((int64_t)since < watched_since || llabs(clock_wall_s() - (int64_t)since) > MAX_NEW_NOTICE_AGE_S)
		return false;
	right = bytes_of(prove_notice(s, json_get_text(listed, "name"), since));
	return right.n > 0 && right.n == given.n && CRYPTO_memcmp(right.p, given.p, right.n) == 0;
}

void host_reboot_follow_partner(struct setup *s, struct reboot_watch *w, const json_t *status, const char *partner,
                                bool has_answered)
{
	const json_t *listed = find_listed_host(status, partner);

	/* A daemon could retain the notice after the partner has returned and reclaimed its right. */
	if (has_answered && ++w->answers == MAX_PARTNER_ANSWERS)
		(void)unlink(RIGHT_RECEIVED_PATH);
	if (listed == NULL)
		return;
	if (json_get_number(listed, "reboot") == 0) {
		(void)unlink(RIGHT_RECEIVED_PATH);
		return;
	}
	if (!is_new_notice(s, listed, w->since))
		return;
	*w = (struct reboot_watch){ .since = (int64_t)json_get_number(listed, "reboot") + 1 };
	/* The partner's shutdown also ends any right that it has from this host. */
	host_reboot_reclaim_right();
	(void)file_replace(RIGHT_RECEIVED_PATH, BYTES_NONE, 0644, NULL);
}
