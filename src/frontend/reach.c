/* reach.c - the last outcome for each server and service. IMAP is tried by the login that learns a server's
 * capabilities, LMTP by deliveries and by waiting for its greeting. */
#include "reach.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "capabilities.h"
#include "clock.h"
#include "json.h"
#include "log.h"
#include "metric.h"

#define TRY_EVERY_MS 10000
#define JUST_BEGUN_MS 250
#define GREETING_MS 3000
#define NEW_MASTER_MS 2000    /* a new master refuses clients until its term has begun */
#define CUT_OFF_AFTER_MS 8000 /* less than TRY_EVERY_MS, so that the second round of attempts decides */

struct reach_target {
	struct reach *owner;
	char name[LOCATIONS_SERVER_MAX];
	char *imap_failure, *lmtp_failure; /* NULL: none */
	bool is_known;                     /* something was tried since the master changed */
	bool is_open;                      /* the attempt came too early, and has to be repeated */
	uint64_t changed_ms;               /* when the master changed; 0: it is the first one */
	/* On the home loop: */
	struct conn *conn; /* waits for LMTP's greeting at ADDRESS */
	char address[LOCATIONS_ADDRESS_MAX];
	bool has_greeted;
};

struct reach {
	struct frontend *fe;
	atomic_bool is_cut_off;
	atomic_bool is_in_doubt; /* the next question about readiness begins a round of attempts */
	pthread_mutex_t lock;    /* guards what follows */
	struct map targets;      /* struct reach_target by its name, in lower case */
	uint64_t tried_ms;
	uint64_t isolated_ms; /* since when no server has been reached, or 0 */
	bool is_stopped;
};

static struct reach_target *target_of(struct reach *r, struct bytes server)
{
	char name[LOCATIONS_SERVER_MAX] = "";
	struct reach_target *t = map_get(&r->targets, locations_server_key(name, server));

	if (t == NULL) {
		t = must_calloc(1, sizeof(*t));
		t->owner = r;
		memcpy(t->name, name, sizeof(name));
		(void)map_put(&r->targets, bytes_of(name), t);
	}
	return t;
}

static struct reach_target *next_known(struct reach *r, struct map_iter *it)
{
	struct bytes name;
	void *value;

	while (map_next(&r->targets, it, &name, &value)) {
		if (((struct reach_target *)value)->is_known)
			return value;
	}
	return NULL;
}

static bool delivers_mail(const struct frontend *fe)
{
	return config_is_set(fe->config, "lmtp_listen") || config_is_set(fe->config, "lmtpsocket");
}

static bool has_live_master(const struct frontend *fe, const char *server)
{
	char address[LOCATIONS_ADDRESS_MAX];
	uint64_t epoch;

	return locations_master(fe->locations, server, SERVICE_IMAP, address, &epoch) &&
	       !locations_lost_master(fe->locations, server, address);
}

/* Whether every service of every server fails, although the directory has last reported a live master. Servers that
 * are down, or a single blocked service, must not take all frontends out of the load balancer. */
static bool is_isolated(struct reach *r)
{
	struct map_iter it = { 0 };
	const struct reach_target *t;
	bool misses_master = false;

	while ((t = next_known(r, &it)) != NULL) {
		if (t->imap_failure == NULL && !t->is_open)
			return false;
		if (!has_live_master(r->fe, t->name))
			continue;
		if (t->lmtp_failure == NULL && !t->is_open && delivers_mail(r->fe))
			return false;
		misses_master = true;
	}
	return misses_master;
}

static void update_cut_off(struct reach *r)
{
	const uint64_t now_ms = clock_mono_ms();
	bool is_cut_off;

	if (!is_isolated(r))
		r->isolated_ms = 0;
	else if (r->isolated_ms == 0)
		r->isolated_ms = now_ms;
	if (r->isolated_ms != 0)
		r->is_in_doubt = true;
	is_cut_off = r->isolated_ms != 0 && now_ms - r->isolated_ms >= CUT_OFF_AFTER_MS;
	if (atomic_exchange(&r->is_cut_off, is_cut_off) == is_cut_off)
		return;
	if (is_cut_off)
		log_event(LOG_WARNING, "frontend.reach.lost");
	else
		log_event(LOG_INFO, "frontend.reach.recovered");
}

void reach_note(struct reach *r, const char *server, enum service service, const char *address, const char *why)
{
	char master[LOCATIONS_ADDRESS_MAX];
	struct reach_target *t;
	char **failure;
	uint64_t epoch;

	if (locations_master(r->fe->locations, server, service, master, &epoch) && strcmp(master, address) != 0)
		return;
	(void)pthread_mutex_lock(&r->lock);
	t = target_of(r, bytes_of(server));
	t->is_known = true;
	t->is_open = why != NULL && t->changed_ms != 0 && clock_mono_ms() < t->changed_ms + NEW_MASTER_MS;
	if (t->is_open) {
		r->tried_ms = 0;
		why = NULL;
	}
	failure = service == SERVICE_IMAP ? &t->imap_failure : &t->lmtp_failure;
	free(*failure);
	*failure = why == NULL ? NULL : must_printf("%s: %s", service == SERVICE_IMAP ? "IMAP" : "LMTP", why);
	update_cut_off(r);
	(void)pthread_mutex_unlock(&r->lock);
}

static void clear_target(struct reach_target *t)
{
	free(t->imap_failure);
	free(t->lmtp_failure);
	t->imap_failure = t->lmtp_failure = NULL;
	t->is_known = false;
	if (t->conn != NULL) {
		conn_set_events(t->conn, NULL, NULL);
		conn_abort(t->conn);
		t->conn = NULL;
	}
}

void reach_forget(struct reach *r, struct bytes server)
{
	struct reach_target *t;

	(void)pthread_mutex_lock(&r->lock);
	t = target_of(r, server);
	if (t->is_known)
		t->changed_ms = clock_mono_ms();
	clear_target(t);
	r->tried_ms = 0;
	(void)pthread_mutex_unlock(&r->lock);
}

static void await_greeting(struct conn *c, void *arg)
{
	conn_set_timeout(c, GREETING_MS);
}

static void read_greeting(struct conn *c, void *arg)
{
	struct reach_target *t = arg;

	t->has_greeted = bytes_starts(conn_input(c), BYTES_LIT("2"));
	conn_consume(c, conn_input(c).n);
	conn_write(c, BYTES_LIT("QUIT\r\n"));
	conn_close(c);
}

static void greeting_over(struct conn *c, void *arg, const struct fault *why)
{
	struct reach_target *t = arg;
	const char *failure = why != NULL ? why->what : "the backend does not greet";

	t->conn = NULL;
	reach_note(t->owner, t->name, SERVICE_LMTP, t->address, t->has_greeted ? NULL : failure);
}

static void try_target(struct frontend *fe, struct reach_target *t)
{
	static const struct conn_events of_greeting = { .on_ready = await_greeting,
		                                        .on_input = read_greeting,
		                                        .on_closed = greeting_over };
	uint64_t epoch;

	capabilities_look(fe->capabilities, bytes_of(t->name));
	if (!delivers_mail(fe) || t->conn != NULL ||
	    !locations_master(fe->locations, t->name, SERVICE_LMTP, t->address, &epoch))
		return;
	t->has_greeted = false;
	t->conn = conn_dial(fe->home, t->address, NULL, GREETING_MS, &of_greeting, t);
}

static void try_targets(void *arg)
{
	struct reach *r = arg;
	struct map_iter it = { 0 };
	struct reach_target *t;

	(void)pthread_mutex_lock(&r->lock);
	while (!r->is_stopped && (t = next_known(r, &it)) != NULL)
		try_target(r->fe, t);
	(void)pthread_mutex_unlock(&r->lock);
}

void reach_try(struct reach *r)
{
	(void)pthread_mutex_lock(&r->lock);
	if (!r->is_stopped && clock_mono_ms() - r->tried_ms >= TRY_EVERY_MS) {
		r->tried_ms = clock_mono_ms();
		r->is_in_doubt = r->isolated_ms != 0;
		loop_post(r->fe->home, try_targets, r);
	}
	(void)pthread_mutex_unlock(&r->lock);
}

void reach_doubt(struct reach *r)
{
	r->is_in_doubt = true;
}

bool reach_is_cut_off(struct reach *r)
{
	if (r->is_in_doubt)
		reach_try(r);
	return r->is_cut_off;
}

static const char *failure_of(const struct reach_target *t)
{
	return t->imap_failure != NULL ? t->imap_failure : t->lmtp_failure;
}

void reach_json(struct reach *r, struct buffer *to)
{
	struct map_iter it = { 0 };
	const struct reach_target *t;

	(void)pthread_mutex_lock(&r->lock);
	json_key_bool(to, "probing", clock_mono_ms() - r->tried_ms < JUST_BEGUN_MS);
	json_key(to, "reaches");
	buffer_add_u8(to, '{');
	while ((t = next_known(r, &it)) != NULL) {
		if (t->is_open && failure_of(t) == NULL)
			continue;
		json_sep(to);
		json_add_text(to, bytes_of(t->name));
		buffer_add_str(to, ":{");
		json_key_bool(to, "ok", failure_of(t) == NULL);
		if (failure_of(t) != NULL)
			json_key_string(to, "why", bytes_of(failure_of(t)));
		buffer_add_u8(to, '}');
	}
	(void)pthread_mutex_unlock(&r->lock);
	buffer_add_u8(to, '}');
}

void reach_metrics(struct reach *r, struct buffer *to)
{
	struct map_iter it = { 0 };
	const struct reach_target *t;
	bool has_failure = false;

	(void)pthread_mutex_lock(&r->lock);
	while ((t = next_known(r, &it)) != NULL) {
		has_failure = has_failure || t->is_open || failure_of(t) != NULL;
		if (t->is_open && failure_of(t) == NULL)
			continue;
		buffer_add_str(to, "roost_frontend_reaches{");
		metric_add_label(to, "target", t->name);
		buffer_addf(to, "} %d\n", failure_of(t) == NULL);
	}
	(void)pthread_mutex_unlock(&r->lock);
	/* An alarm has to end even if no mail comes that would show it. */
	if (has_failure)
		reach_try(r);
}

struct reach *reach_new(struct frontend *fe)
{
	struct reach *r = must_calloc(1, sizeof(*r));

	r->fe = fe;
	(void)pthread_mutex_init(&r->lock, NULL);
	return r;
}

void reach_stop(struct reach *r)
{
	struct map_iter it = { 0 };
	struct reach_target *t;

	(void)pthread_mutex_lock(&r->lock);
	r->is_stopped = true;
	while ((t = next_known(r, &it)) != NULL)
		clear_target(t);
	(void)pthread_mutex_unlock(&r->lock);
}

void reach_free(struct reach **r)
{
	struct bytes name;
	void *value;

	for (struct map_iter it = { 0 }; map_next(&(*r)->targets, &it, &name, &value);) {
		clear_target(value);
		free(value);
	}
	map_fini(&(*r)->targets);
	(void)pthread_mutex_destroy(&(*r)->lock);
	free(*r);
	*r = NULL;
}
