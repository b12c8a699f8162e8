/* login_monitor.c - pings the login process. Each answer starts the renewals that are due. */
#include "login_monitor.h"

#include <stdlib.h>

#include "clock.h"
#include "config_keys.h"
#include "fe_part.h"
#include "json.h"
#include "kv_copy.h"
#include "local_socket.h"
#include "log.h"
#include "login_channel.h"
#include "loop_beat.h"
#include "permit_watch.h"
#include "policy.h"
#include "registry_offline.h"
#include "registry_position.h"
#include "separation.h"
#include "ticket_store.h"

#define MONITOR_RESTING_MS 5000
#define MONITOR_ALERT_MS 50
#define MONITOR_BEHIND_MS 500
#define MONITOR_CUT_OFF_MS 3000 /* longer than a reconnection after a restart of the directory */
#define MONITOR_PAGE_MS 500
#define CONCURRENT_RENEWALS 32

struct renewal {
	struct login_call call;
	uint64_t ticket; /* 0: it is idle */
};

static struct {
	struct frontend *fe; /* NULL without a login process */
	struct timer *timer; /* NULL: stopped */
	struct login_call ping, reload;
	struct renewal renewals[CONCURRENT_RENEWALS];
	_Atomic(enum login_process_state) state;
	_Atomic(uint64_t) behind_ms; /* since when it lacks changes and the directory; 0: it does not */
	atomic_bool wants_probe;
} monitor;

/* Fails if the frontend has a login process, and also a secret that only that may have. */
static bool login_monitor_check_config(const struct config *c, struct fault *why)
{
	if (is_login_process(c))
		return config_fault(c, "frontend_config", why, "makes this the file of `roost login`");
	if (!has_login_process(c))
		return true;
	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		if (config_key_has(k, KEY_LOGIN_ONLY) && config_is_set(c, k->name))
			return config_fault(
				c, k->name, why,
				"belongs in the file of the login process, because this frontend has login_socket");
	}
	if (auth_is_proxy(c, bytes_of(config_string(c, "proxy_authname"))))
		return config_fault(
			c, "proxy_authname", why,
			"must be one of the backends' frontend_accounts, and not in proxyservers, because this frontend has login_socket");
	return local_check_path(config_string(c, "login_socket"), why) ||
	       config_fault(c, "login_socket", why, "%s", why->what);
}

static void renew_next_ticket(struct renewal *r);

static void on_ticket_renewed(void *arg, const struct login_message *m)
{
	struct renewal *r = arg;

	if (m == NULL || m->code == FAULT_TRANSIENT)
		ticket_store_postpone(r->ticket);
	else if (ticket_store_renewed(r->ticket, m->ticket) && m->ticket.n == 0)
		permit_watches_check_all();
	r->ticket = 0;
	if (m != NULL)
		renew_next_ticket(r);
}

static void renew_next_ticket(struct renewal *r)
{
	struct buffer ticket = { 0 };
	bool was_refused = false;

	*r = (struct renewal){ { .answered = on_ticket_renewed, .arg = r },
		               ticket_store_next_due(&ticket, &was_refused) };
	if (r->ticket != 0)
		login_call_send(&r->call, (struct login_message){ .kind = WIRE_RENEW,
		                                                  .code = was_refused,
		                                                  .ticket = buffer_bytes(&ticket) });
	buffer_fini(&ticket);
}

static void set_login_process_state(enum login_process_state state)
{
	const bool was_silent = atomic_exchange(&monitor.state, state) == LOGIN_PROCESS_SILENT;

	if (state == LOGIN_PROCESS_SILENT && !was_silent)
		log_event(LOG_WARNING, "frontend.login.lost",
		          LOG_STR("socket", config_string(monitor.fe->config, "login_socket")));
	else if (state != LOGIN_PROCESS_SILENT && was_silent)
		log_event(LOG_INFO, "frontend.login.back");
}

static void note_login_position(const struct login_message *pong)
{
	if ((pong->flags & WIRE_LACKS_POSITION) == 0) {
		monitor.behind_ms = 0;
		return;
	}
	if (monitor.behind_ms == 0)
		monitor.behind_ms = clock_mono_ms();
	timer_start(monitor.timer, MONITOR_BEHIND_MS, 0);
}

static void on_login_process_pong(void *arg, const struct login_message *m)
{
	const uint64_t renewal_ms = config_number(monitor.fe->config, "ticket_lifetime_s") * 1000 / 6;

	if (m == NULL || m->code == 0) {
		set_login_process_state(m == NULL ? LOGIN_PROCESS_SILENT : LOGIN_PROCESS_STARTING);
		timer_start(monitor.timer, MONITOR_ALERT_MS, 0);
		return;
	}
	if (monitor.state != LOGIN_PROCESS_READY)
		users_check_now(monitor.fe->users);
	set_login_process_state(LOGIN_PROCESS_READY);
	timer_start_on_beat(monitor.timer, monitor.fe->home,
	                    renewal_ms < MONITOR_RESTING_MS ? renewal_ms : MONITOR_RESTING_MS);
	note_login_position(m);
	ticket_store_retry();
	for (struct renewal *r = monitor.renewals; r < monitor.renewals + CONCURRENT_RENEWALS; r++) {
		if (r->ticket == 0)
			renew_next_ticket(r);
	}
}

static void ping_login_process(void *arg)
{
	const uint64_t position = registry_required_position();

	if (monitor.timer != NULL && monitor.ping.request.n == 0)
		login_call_send(&monitor.ping, (struct login_message){ .kind = WIRE_PING,
		                                                       .code = position == 0,
		                                                       .position = position });
}

static void wake_login_monitor(void *home)
{
	loop_post(home, ping_login_process, NULL);
}

static void keep_login_channel(void *arg)
{
	login_channel_keep(true);
}

static bool login_monitor_start(struct frontend *fe, struct fault *why)
{
	if (!has_login_process(fe->config))
		return true;
	monitor.fe = fe;
	monitor.state = LOGIN_PROCESS_STARTING;
	monitor.ping.answered = monitor.reload.answered = on_login_process_pong;
	monitor.timer = timer_new(fe->home, ping_login_process, NULL);
	timer_start(monitor.timer, 0, 0);
	ticket_store_open(fe->config, wake_login_monitor, fe->home);
	login_channel_keep(true);
	for (size_t i = 0; i < fe->loops.count; i++)
		loop_post(fe->loops.at[i], keep_login_channel, NULL);
	return true;
}

/* Remove the copy of the registry from before the frontend had a login process, once no other process serves. */
static void login_monitor_discard_hashes(struct frontend *fe)
{
	char *dir;

	if (monitor.fe == NULL)
		return;
	dir = registry_directory(config_string(monitor.fe->config, "configdirectory"), "frontend");
	kv_copy_discard(dir);
	free(dir);
}

/* The login process reads the frontend's file too. */
static void login_monitor_reload(struct frontend *fe)
{
	if (monitor.timer == NULL)
		return;
	login_call_cancel(&monitor.reload);
	login_call_send(&monitor.reload,
	                (struct login_message){ .kind = WIRE_RELOAD, .position = registry_required_position() });
}

static void login_monitor_stop(struct frontend *fe)
{
	timer_free(&monitor.timer);
	login_call_cancel(&monitor.ping);
	login_call_cancel(&monitor.reload);
	for (size_t i = 0; i < CONCURRENT_RENEWALS; i++)
		login_call_cancel(&monitor.renewals[i].call);
	login_channel_keep(false);
}

static void login_monitor_close(struct frontend *fe)
{
	ticket_store_close();
}

enum login_process_state login_monitor_state(void)
{
	return monitor.state;
}

bool login_monitor_is_cut_off(void)
{
	const uint64_t behind_ms = monitor.behind_ms;

	if (monitor.state != LOGIN_PROCESS_READY || behind_ms == 0)
		return false;
	return clock_mono_ms() >= behind_ms + MONITOR_CUT_OFF_MS;
}

void login_monitor_probe(void)
{
	monitor.wants_probe = true;
}

/* A slow answer proves nothing, so only the pings decide that a process hangs. */
static bool fetch_login_pages(struct buffer *in, struct login_message *pages_r, struct fault *why)
{
	struct login_message request = { .kind = WIRE_STATUS, .code = atomic_exchange(&monitor.wants_probe, false) };

	if (login_channel_ask(&request, MONITOR_PAGE_MS, in, pages_r, why))
		return true;
	if (why->kind == FAULT_OPERATOR)
		set_login_process_state(LOGIN_PROCESS_SILENT);
	wake_login_monitor(monitor.fe->home);
	return false;
}

static void login_monitor_json(struct frontend *fe, struct buffer *to)
{
	struct login_message pages;
	struct buffer in = { 0 };
	struct fault why;

	if (monitor.fe == NULL)
		return;
	json_key(to, "login_process");
	if (fetch_login_pages(&in, &pages, &why)) {
		buffer_add(to, pages.data);
	} else {
		buffer_add_u8(to, '{');
		json_key_bool(to, "down", monitor.state == LOGIN_PROCESS_SILENT);
		json_key_string(to, "silence", bytes_of(why.what));
		buffer_add_u8(to, '}');
	}
	buffer_fini(&in);
}

void login_monitor_metrics(struct buffer *to)
{
	struct login_message pages;
	struct buffer in = { 0 };
	struct fault why;

	if (monitor.fe != NULL && fetch_login_pages(&in, &pages, &why))
		buffer_add(to, pages.detail);
	buffer_fini(&in);
}

const struct fe_part login_monitor_part = {
	.processes = FE_IN_FRONTEND,
	FE_CHECKS(login_monitor_check_config),
	.begin = login_monitor_start,
	.started = login_monitor_discard_hashes,
	.reloaded = login_monitor_reload,
	.stop = login_monitor_stop,
	.close = login_monitor_close,
	.status_json = login_monitor_json,
};
