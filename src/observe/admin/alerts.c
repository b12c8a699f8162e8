/* alerts.c - the rounds of alerts, and the choice of the daemon that sends them.
 *
 * Alerts must work without the directory and without a majority, so there is no election. Each daemon publishes its
 * rank and its list (alert_list.h), and sends unless it reaches one with a better rank. Only the sender asks for the
 * status of the cluster. The others just copy its list, and so can continue where it stops.
 *
 * The rounds have their own thread, because an MTA or a disk that hangs must not delay the status pages. */
#include "alerts.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "alert_bounces.h"
#include "alert_mail.h"
#include "alert_text.h"
#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "gather.h"
#include "health_words.h"
#include "http_client.h"
#include "json.h"
#include "log.h"
#include "thread.h"

#define ALERT_PROBE_WAIT_US 1000000
#define ALERT_PING_TIMEOUT_MS 10000
#define MAX_ALERT_ROUND_MS (MAX_ALERT_RECIPIENTS * ALERT_MAIL_TIMEOUT_MS + ALERT_PING_TIMEOUT_MS + 30000)
#define MAX_ALERT_FILE_SIZE (1 << 20)

/* The lowest rank sends. The fields count in this order. */
struct sender_rank {
	uint64_t failed_us;  /* when it last failed to submit a mail that is still unsent, so that all try in turn */
	bool is_mupdate;     /* members know only one of several mupdate servers */
	uint64_t started_us; /* a daemon that keeps crashing does not displace the sender */
};

struct alert_state {
	bool is_sender;
	struct fault mail_error, ping_error; /* with an empty text: none */
};

static struct {
	const struct config *config; /* NULL: not started */
	struct overview *overview;
	struct gather *gather; /* NULL: there is no thread */
	pthread_t thread;
	_Atomic bool is_stopping;

	/* For the thread. */
	struct sender_rank rank;
	struct alert_state state;
	struct alert_list list;
	json_t *sender;      /* the other daemon that sends, from the roster; NULL: none */
	char *path;          /* of the file; NULL: there is no configdirectory */
	struct buffer saved; /* its content */

	pthread_mutex_t lock; /* guards what follows */
	pthread_cond_t wake;
	struct buffer page;
	struct alert_state shown;
	uint64_t overdue_ms; /* if no round has ended by then, the thread hangs */
} alerts = { .lock = PTHREAD_MUTEX_INITIALIZER };

static bool alerts_are_on(void)
{
	return alerts.config != NULL && config_switch(alerts.config, "alerts");
}

static uint64_t alert_interval_ms(void)
{
	return config_number(alerts.config, "alert_delay_s") * 1000 / ALERT_ROUNDS_PER_DELAY;
}

/* ---- the choice of the sender ---- */

static struct sender_rank rank_on_page(const json_t *page)
{
	return (struct sender_rank){ json_get_number(page, "failed_us"), json_get_flag(page, "mupdate"),
		                     json_get_number(page, "started_us") };
}

static bool ranks_before(struct sender_rank a, struct sender_rank b)
{
	if (a.failed_us != b.failed_us)
		return a.failed_us < b.failed_us;
	return a.is_mupdate != b.is_mupdate ? b.is_mupdate : a.started_us < b.started_us;
}

/* Merge the lists of DAEMONS, which are given, and set alerts.sender to the best one that can replace this daemon. */
static void compare_with_daemons(json_t *daemons)
{
	struct sender_rank best;
	json_t *d;
	size_t i;

	gather_ask(alerts.gather, daemons, ALERTS_PATH);
	json_array_foreach (daemons, i, d)
		alert_list_merge(&alerts.list, json_object_get(json_object_get(d, "status"), "problems"),
		                 clock_wall_s());
	if (alert_list_unsent(&alerts.list) == 0) {
		alerts.rank.failed_us = 0;
		alerts.state.mail_error.what[0] = '\0';
	}
	best = alerts.rank;
	json_decref(alerts.sender);
	alerts.sender = NULL;
	json_array_foreach (daemons, i, d) {
		const json_t *page = json_object_get(d, "status"), *list = json_object_get(page, "problems");

		/* The other daemon may be unable to read this one's page, and would then never report an end. */
		if (list != NULL && ranks_before(rank_on_page(page), best) &&
		    (!alerts.state.is_sender || alert_list_is_known_to(&alerts.list, list))) {
			best = rank_on_page(page);
			alerts.sender = d;
		}
	}
	(void)json_incref(alerts.sender);
	json_decref(daemons);
}

static void choose_alert_sender(void)
{
	json_t *roster, *candidates, *d;
	size_t i;

	if (alerts.sender != NULL)
		compare_with_daemons(json_pack("[{s:s}]", "at", json_get_text(alerts.sender, "at")));
	if (json_get_flag(json_object_get(alerts.sender, "status"), "sender"))
		return;
	roster = overview_roster(alerts.overview);
	candidates = json_array();
	json_array_foreach (json_object_get(roster, "daemons"), i, d) {
		if (strcmp(json_get_text(d, "kind"), "frontend") != 0)
			(void)json_array_append(candidates, d);
	}
	compare_with_daemons(candidates);
	json_decref(roster);
}

/* ---- the sender's work ---- */

/* The text of an end is that of its beginning, as in earlier releases. */
static void log_announcements(struct health *h)
{
	const struct problem_sentence effect = problem_effect_sentence(h->effects);

	for (size_t i = 0; i < alerts.list.count; i++) {
		const struct alert *a = &alerts.list.at[i];

		if (a->is_news && a->announced != HEALTH_OK)
			log_event(LOG_WARNING, "alert.problem.began", LOG_STR("kind", a->kind),
			          LOG_STR("subject", a->subject),
			          LOG_STR("severity", health_severity_name(a->announced)), LOG_STR("text", a->text),
			          LOG_STR("title", alert_title(a, h)), LOG_STR("effect", effect.text));
		else if (a->is_news)
			log_event(LOG_INFO, "alert.problem.ended", LOG_STR("kind", a->kind),
			          LOG_STR("subject", a->subject), LOG_STR("text", a->text),
			          LOG_STR("title", alert_title(a, h)), LOG_STR("effect", effect.text));
	}
}

static void mail_announcements(struct health *h)
{
	struct alert_envelope e = { .config = alerts.config, .is_cancelled = &alerts.is_stopping };
	struct fault why = { 0 };

	for (; e.recipient < MAX_ALERT_RECIPIENTS; e.recipient++) {
		const unsigned bit = 1u << e.recipient;

		if ((alert_list_unsent(&alerts.list) & bit) != 0 && alert_mail_send(&e, &alerts.list, h, &why)) {
			alert_list_mark_sent(&alerts.list, bit, clock_wall_s());
			log_event(LOG_INFO, "alert.mail.sent", LOG_U64("recipient", e.recipient + 1));
		}
	}
	if (why.what[0] != '\0' && alerts.state.mail_error.what[0] == '\0')
		log_event(LOG_WARNING, "alert.mail.deferred", LOG_FAULT(&why));
	alerts.rank.failed_us = why.what[0] != '\0' ? (uint64_t)clock_wall_us() : 0;
	alerts.state.mail_error = why;
}

static bool is_ping_cancelled(void *arg)
{
	(void)arg;
	return alerts.is_stopping;
}

static void send_alert_ping(void)
{
	const struct http_request request = { .url = config_string(alerts.config, "alert_ping_url"),
		                              .tls = { .ca_file = config_string(alerts.config, "events_ca_file") },
		                              .timeout_ms = ALERT_PING_TIMEOUT_MS,
		                              .truncates_body = true,
		                              .is_cancelled = is_ping_cancelled };
	struct http_response r;

	if (request.url == NULL)
		return;
	if (!http_client_send(NULL, &request, &r))
		(void)fault_set(&alerts.state.ping_error, FAULT_TRANSIENT, "%s", r.error);
	else if (r.status / 100 != 2)
		(void)fault_set(&alerts.state.ping_error, FAULT_TRANSIENT, "HTTP status %ld", r.status);
	http_response_fini(&r);
}

static void judge_cluster(struct health *h_r)
{
	json_t *facts = overview_gather(alerts.overview, alerts.gather);

	health_judge(facts, h_r);
	json_decref(facts);
}

static void judge_and_send(void)
{
	unsigned recipients = 0;
	struct bytes word;
	struct health h;

	for (size_t i = 0; i < MAX_ALERT_RECIPIENTS && config_word(alerts.config, "alert_to", i, &word); i++)
		recipients |= 1u << i;
	judge_cluster(&h);
	if (h.awaits_probes && !alerts.is_stopping) { /* which the first request has started */
		health_fini(&h);
		thread_sleep_us(ALERT_PROBE_WAIT_US);
		judge_cluster(&h);
	}
	if (!alerts.is_stopping) {                                               /* a cancelled round lacks answers */
		alert_list_mark_sent(&alerts.list, ~recipients, clock_wall_s()); /* for addresses that were removed */
		alert_list_observe(&alerts.list, &h, clock_wall_s(),
		                   (int64_t)config_number(alerts.config, "alert_delay_s"), recipients);
		log_announcements(&h);
		if (h.severity < HEALTH_CRITICAL && !h.awaits_probes && !alert_view_is_blind(&h))
			send_alert_ping();
		mail_announcements(&h);
	}
	health_fini(&h);
}

/* ---- the rounds ---- */

/* A file that is lost or damaged can cost a repeated mail, or that about an end. */
static void load_alert_list(void)
{
	const char *dir = config_string(alerts.config, "configdirectory");
	struct buffer text = { 0 };

	if (dir != NULL)
		alerts.path = must_printf("%s/alerts-%s.note", dir, alerts.rank.is_mupdate ? "mupdate" : "backend");
	if (dir != NULL && file_read_all(alerts.path, MAX_ALERT_FILE_SIZE, &text, NULL, NULL)) {
		json_t *list = json_loadb((const char *)text.p, text.n, 0, NULL);

		alert_list_merge(&alerts.list, list, clock_wall_s());
		json_decref(list);
	}
	alert_list_json(&alerts.list, &alerts.saved);
	buffer_fini(&text);
}

/* A write that fails is repeated after the next round. */
static void save_alert_list(void)
{
	struct buffer text = { 0 };
	struct fault ignored;

	alert_list_json(&alerts.list, &text);
	if (alerts.path != NULL && !bytes_equal(buffer_bytes(&text), buffer_bytes(&alerts.saved)) &&
	    file_replace(alerts.path, buffer_bytes(&text), 0600, &ignored)) {
		buffer_clear(&alerts.saved);
		buffer_add(&alerts.saved, buffer_bytes(&text));
	}
	buffer_fini(&text);
}

static void publish_alert_round(void)
{
	(void)pthread_mutex_lock(&alerts.lock);
	alerts.shown = alerts.state;
	buffer_clear(&alerts.page);
	buffer_add_u8(&alerts.page, '{');
	json_key_bool(&alerts.page, "sender", alerts.state.is_sender);
	json_key_u64(&alerts.page, "failed_us", alerts.rank.failed_us);
	json_key_bool(&alerts.page, "mupdate", alerts.rank.is_mupdate);
	json_key_u64(&alerts.page, "started_us", alerts.rank.started_us);
	json_key(&alerts.page, "problems");
	alert_list_json(&alerts.list, &alerts.page);
	buffer_add_str(&alerts.page, "}\n");
	(void)pthread_mutex_unlock(&alerts.lock);
}

/* False: the daemon is stopping. */
static bool await_alert_round(void)
{
	const uint64_t began_ms = clock_mono_ms();

	(void)pthread_mutex_lock(&alerts.lock);
	while (!alerts.is_stopping) {
		const uint64_t now_ms = clock_mono_ms(), due_ms = MAX(now_ms, began_ms + alert_interval_ms());
		const struct timespec until = clock_deadline(due_ms - now_ms);

		alerts.overdue_ms = due_ms + MAX_ALERT_ROUND_MS;
		if (due_ms == now_ms)
			break;
		(void)pthread_cond_timedwait(&alerts.wake, &alerts.lock, &until);
	}
	(void)pthread_mutex_unlock(&alerts.lock);
	return !alerts.is_stopping;
}

/* A daemon sends only from its second round with the best rank on, so that the previous sender has finished. */
static void *run_alert_rounds(void *arg)
{
	bool was_best = false;

	load_alert_list();
	alert_bounces_load(alerts.config);
	while (await_alert_round()) {
		if (!alerts_are_on())
			continue;
		choose_alert_sender();
		alerts.state.is_sender = was_best && alerts.sender == NULL;
		was_best = alerts.sender == NULL;
		alerts.state.ping_error.what[0] = '\0';
		if (alerts.state.is_sender)
			judge_and_send();
		publish_alert_round();
		save_alert_list();
		alert_bounces_save(alerts.config);
	}
	alert_bounces_save(alerts.config);
	return arg;
}

bool alerts_check_config(const struct config *c, struct fault *why)
{
	const char *url = config_string(c, "alert_ping_url");
	struct http_url parsed;

	if (!config_switch(c, "alerts"))
		return true;
	if (config_string(c, "admin_listen") == NULL)
		return config_fault(c, "alerts", why, "needs admin_listen");
	if (url != NULL && !http_url_parse(url, &parsed))
		return config_fault(c, "alert_ping_url", why, "expected an http or https URL");
	return alert_mail_check_config(c, why);
}

void alerts_start(const struct config *c, struct overview *o, bool is_mupdate)
{
	alerts.config = c;
	alerts.overview = o;
	alerts.rank = (struct sender_rank){ .is_mupdate = is_mupdate, .started_us = (uint64_t)clock_wall_us() };
	thread_cond_init(&alerts.wake);
	alerts_reload();
}

/* If the thread cannot be started, the status reports that the rounds are overdue. */
void alerts_reload(void)
{
	if (!alerts_are_on() || alerts.is_stopping)
		return;
	(void)pthread_mutex_lock(&alerts.lock);
	if (alerts.gather == NULL) {
		alerts.overdue_ms = clock_mono_ms() + MAX_ALERT_ROUND_MS;
		alerts.gather = gather_new();
		if (!thread_start(&alerts.thread, "alerts", run_alert_rounds, NULL, NULL))
			gather_free(&alerts.gather);
	}
	(void)pthread_cond_signal(&alerts.wake);
	(void)pthread_mutex_unlock(&alerts.lock);
}

void alerts_stop(void)
{
	if (alerts.gather == NULL)
		return;
	(void)pthread_mutex_lock(&alerts.lock);
	alerts.is_stopping = true;
	(void)pthread_cond_signal(&alerts.wake);
	(void)pthread_mutex_unlock(&alerts.lock);
	gather_cancel(alerts.gather);
	(void)pthread_join(alerts.thread, NULL);
	gather_free(&alerts.gather);
	json_decref(alerts.sender);
	free(alerts.list.at);
	free(alerts.path);
	buffer_fini(&alerts.saved);
	buffer_fini(&alerts.page);
}

bool alerts_page_json(struct buffer *to)
{
	bool is_available;

	(void)pthread_mutex_lock(&alerts.lock);
	is_available = alerts_are_on() && !alerts.is_stopping && alerts.page.n > 0 &&
	               clock_mono_ms() < alerts.overdue_ms;
	if (is_available)
		buffer_add(to, buffer_bytes(&alerts.page));
	(void)pthread_mutex_unlock(&alerts.lock);
	return is_available;
}

void alerts_status_json(struct buffer *to)
{
	if (!alerts_are_on())
		return;
	json_key(to, "alerts");
	buffer_add_u8(to, '{');
	(void)pthread_mutex_lock(&alerts.lock);
	json_key_bool(to, "sender", alerts.shown.is_sender);
	json_key_bool(to, "overdue", alerts.overdue_ms != 0 && clock_mono_ms() >= alerts.overdue_ms);
	json_key_string(to, "mail_error", bytes_of(alerts.shown.mail_error.what));
	json_key_string(to, "ping_error", bytes_of(alerts.shown.ping_error.what));
	(void)pthread_mutex_unlock(&alerts.lock);
	alert_bounces_json(alerts.config, to);
	buffer_add_u8(to, '}');
}
