/* role.c - the life of a daemon. What is opened last is closed first; a start that fails takes the same way back.
 *
 * The main thread's loop accepts connections and takes signals. It runs once everything is open, so no function of the
 * role meets one that is half open, but for the admin port's: it answers once BEGIN has returned. */
#include "network_list.h"
#include "role_private.h"

#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <string.h>

#include "advertised.h"
#include "alerts.h"
#include "certificate_watch.h"
#include "clock.h"
#include "config_lines.h"
#include "confirmed_time.h"
#include "events.h"
#include "inherited.h"
#include "log.h"
#include "login_limits.h"
#include "login_secret.h"
#include "permit_watch.h"
#include "record_labels.h"
#include "registry.h"
#include "registry_disk.h"
#include "registry_offline.h"
#include "reload.h"
#include "resources.h"
#include "role_crashes.h"
#include "runner.h"
#include "separation.h"
#include "thread.h"
#include "time_trust.h"
#include "trace.h"
#include "trusted_proxies.h"

#define REDACTED_REGISTRY "frontend-redacted1"
#define REGISTRY_MIN_MAP (32u << 20)

static bool check_config(const void *arg, const struct config *c, struct fault *why)
{
	struct fault_list all = { 0 };
	bool ok;

	role_examine(arg, c, &all);
	ok = all.count == 0;
	if (!ok)
		*why = all.at[0];
	fault_list_fini(&all);
	return ok;
}

static size_t row_of(const struct role *r, const char *key)
{
	const struct role_service *s = r->class->services;

	while (s->key != NULL && strcmp(s->key, key) != 0)
		s++;
	return (size_t)(s - r->class->services);
}

const char *role_address(const struct role *r, const char *key)
{
	const struct listener *l = r->listeners[row_of(r, key)];

	if (strcmp(key, "admin_listen") == 0)
		return r->admin != NULL ? admin_address(r->admin) : "";
	return l != NULL ? listener_address(l) : "";
}

struct services role_services(const struct role *r)
{
	struct services at = { 0 };

	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (!service_is_tls((enum service)i))
			(void)services_set(&at, (enum service)i,
			                   bytes_of(role_address(r, service_key((enum service)i))));
	}
	return at;
}

uint64_t role_connections(struct role *r, const char *key)
{
	const struct listener *l;
	uint64_t count;

	(void)pthread_mutex_lock(&r->lock);
	l = r->listeners[row_of(r, key)];
	count = l != NULL ? listener_count(l) : 0;
	(void)pthread_mutex_unlock(&r->lock);
	return count;
}

bool role_is_separated(const struct role *r)
{
	return r->class->kind == ROSTER_FRONTEND && has_login_process(r->config);
}

bool role_is_successor(const struct role *r)
{
	return r->takeover != NULL;
}

bool role_is_draining(const struct role *r)
{
	return atomic_load(&r->is_draining);
}

/* Opening. */

/* After a failover a frontend opens all its connections at once, before the new master has seen it log in. */
static bool comes_from_frontend(const struct conn *c, void *arg)
{
	const struct role *r = arg;

	return r->class->kind == ROSTER_MEMBER &&
	       roster_has_frontend_on(r->roster, net_address_host(bytes_of(conn_peer(c))));
}

static bool brings_many_clients(const struct conn *c, void *arg)
{
	const struct role *r = arg;
	const struct conn_client peer = conn_client_of(c);

	return comes_from_frontend(c, arg) || trusted_proxies_have(r->config, &peer);
}

static bool admit_client(struct conn *c, void *arg)
{
	struct role *r = arg;

	return login_limits_admit(r->login_service, c, brings_many_clients, r);
}

/* A frontend's other ports are for users, or have a list of their own. */
static bool is_inner_service(const struct role *r, const struct role_service *s)
{
	return !s->is_local && (r->class->kind != ROSTER_FRONTEND || strcmp(s->key, "lmtp_listen") == 0);
}

static void open_member_sockets(struct role *r)
{
	static const enum service for_frontends[] = { SERVICE_IMAP, SERVICE_LMTP, SERVICE_POP3, SERVICE_SIEVE };
	struct services bound = { 0 }, advertised;

	for (size_t i = 0; i < sizeof(for_frontends) / sizeof(for_frontends[0]); i++) {
		const enum service s = for_frontends[i];
		struct listener *l = r->listeners[row_of(r, service_key(s))];

		if (l == NULL)
			continue;
		(void)services_set(&bound, s, bytes_of(listener_address(l)));
		advertised = advertised_services(r->config, BYTES_NONE, &bound);
		listener_add_member_socket(l, r->home, r->config, advertised.at[s]);
	}
}

static bool open_listeners(struct role *r, struct fault *why)
{
	const struct role_service *s = r->class->services;

	for (size_t i = 0; s[i].key != NULL; i++) {
		const char *address = config_string(r->config, s[i].key);

		assert(i + 1 < ROLE_SERVICES_MAX);
		if (address == NULL)
			continue;
		r->listeners[i] = listener_open(r->home, &r->loops, address, s[i].is_tls ? r->tls_server : NULL,
		                                (size_t)config_number(r->config, "max_connections"), s[i].accept,
		                                r->arg, why);
		if (r->listeners[i] == NULL)
			return config_fault(r->config, s[i].key, why, "%s", why->what);
		listener_set_refusal(r->listeners[i], s[i].too_many);
		listener_set_balancers(r->listeners[i], r->config, s[i].key);
		if (s[i].login_timeout_key != NULL)
			listener_set_deadline(r->listeners[i], r->config, s[i].login_timeout_key);
		if (s[i].may_be_tls && r->tls_server != NULL)
			listener_set_optional_tls(r->listeners[i], r->tls_server);
		if (is_inner_service(r, &s[i]))
			listener_set_inner(r->listeners[i], r->config);
		if (s[i].is_http)
			listener_offer_http2(r->listeners[i]);
		if (s[i].is_for_users)
			listener_set_for_users(r->listeners[i], admit_client, r);
		if (r->takeover != NULL)
			listener_pause(r->listeners[i]);
	}
	if (r->class->kind == ROSTER_MEMBER)
		open_member_sockets(r);
	return true;
}

static void close_listeners(struct role *r)
{
	(void)pthread_mutex_lock(&r->lock);
	for (size_t i = 0; i < ROLE_SERVICES_MAX; i++)
		listener_close(&r->listeners[i]);
	(void)pthread_mutex_unlock(&r->lock);
}

static bool bind_admin(struct role *r, struct fault *why)
{
	const char *address = config_string(r->config, "admin_listen");

	if (address == NULL)
		return true;
	r->admin = admin_open(address, why);
	return r->admin != NULL || config_fault(r->config, "admin_listen", why, "%s", why->what);
}

bool role_serve_admin(struct role *r, struct fault *why)
{
	r->source = r->class->admin;
	r->source.arg = r->arg;
	role_facts_begin(r);
	return r->admin == NULL || admin_serve(r->admin, r, why);
}

static bool start_loops(struct role *r, struct fault *why)
{
	if (r->class->has_loops)
		return loops_start(&r->loops, (size_t)config_number(r->config, "loops"), why);
	r->loops = (struct loops){ &r->home, 1 };
	return true;
}

/* Signals. */

static void notify_supervisor(struct role *r)
{
	const struct readiness now = role_readiness(r);

	/* Nothing would send the notice later. */
	assert(readiness_allows(&now, GATE_START));
	supervisor_tell("READY=1");
}

void role_begin_serving(struct role *r)
{
	for (size_t i = 0; i < ROLE_SERVICES_MAX; i++) {
		if (r->listeners[i] != NULL)
			listener_resume(r->listeners[i]);
	}
	r->class->started(r->arg);
	runner_start(role_jobs, r->home, r);
	confirmed_time_watch();
	if (r->class->has_successors)
		successor_await(r);
	atomic_store(&r->is_accepting, true);
	notify_supervisor(r);
	watchdog_start(r);
}

void role_stop_serving(struct role *r)
{
	r->is_stopping = true;
	thread_hurry_all();
	/* The service itself goes on where another process has it. */
	if (r->has_started && r->takeover == NULL && !role_is_draining(r))
		supervisor_tell("STOPPING=1");
	timer_free(&r->winding);
	stop_listening(r);
	watchdog_stop(r);
	takeover_give_up(r);
	successor_await_no_more(r);
	drain_end(r);
	timer_free(&r->sampler);
	close_listeners(r);
	registry_stop();
	permit_watches_stop();
	runner_stop();
	r->class->stop(r->arg);
	/* Logins that wait are told on their connections' loop, which has to run. */
	if (!r->class->has_loops)
		login_service_stop(r->login_service);
	loop_stop(r->home);
}

static void on_reload_signal(void *arg)
{
	struct role *r = arg;
	const struct reload reload = { .config = r->config,
		                       .server = r->tls_server,
		                       .client = r->tls_client,
		                       .cyrus = r->tls_cyrus,
		                       .check = check_config,
		                       .arg = r->class,
		                       .fixed = r->class->fixed_keys };
	struct fault why;
	bool has_tls;

	reload_config(&reload);
	events_reload();
	alerts_reload();
	certificate_watch_reset(r);
	has_tls = reload_tls(&reload, &why);
	for (size_t i = 0; i < ROLE_SERVICES_MAX; i++)
		listener_set_max(r->listeners[i], (size_t)config_number(r->config, "max_connections"));
	login_service_reload(r->login_service);
	network_list_prepare(r->config, PRIVILEGED_NETWORKS);
	runner_reload();
	users_check_now(r->users);
	login_service_refresh(r->login_service);
	permit_watches_check_all();
	r->class->reloaded(r->arg, has_tls ? NULL : &why);
}

static bool take_signals(struct role *r, struct fault *why)
{
	return loop_on_signal(r->home, SIGTERM, stop_on_signal, r, why) &&
	       loop_on_signal(r->home, SIGINT, stop_on_signal, r, why) &&
	       loop_on_signal(r->home, SIGHUP, on_reload_signal, r, why) &&
	       (!r->class->has_successors || successor_take_signals(r, why));
}

/* Life. */

static bool open_registry(const struct role *r, struct fault *why)
{
	const char *parent = config_string(r->config, "configdirectory");
	const uint64_t share = config_number(r->config, "index_map_size") / 4;
	const char *name = role_is_separated(r) ? REDACTED_REGISTRY : r->class->name;
	char *dir = parent != NULL ? registry_directory(parent, name) : NULL;
	bool ok;

	if (r->class->kind != ROSTER_MUPDATE)
		registry_disk_allow_spare();
	registry_set_cipher(login_secret_cipher(r->config));
	registry_set_labeller(&site_labeller);
	ok = registry_open(dir, share > REGISTRY_MIN_MAP ? (size_t)share : REGISTRY_MIN_MAP, r->class->has_successors,
	                   why);
	free(dir);
	return ok;
}

/* A frontend destroys nothing, and is nobody's witness. */
static bool start_time_trust(const struct role *r, struct fault *why)
{
	return r->class->kind == ROSTER_FRONTEND ||
	       time_trust_start(config_string(r->config, "configdirectory"), r->class->name, why);
}

/* The inherited cache is emptied, because the supervisor and the launcher still have it open, and this process may not
 * be one that checks passwords. */
static bool open_login_service(struct role *r, struct fault *why)
{
	const int cache = inherited_take_memory();

	r->login_service = login_service_open(r->config, r->users, r->class->serves_people, cache, why);
	if (cache >= 0) {
		(void)!ftruncate(cache, 0);
		(void)close(cache);
	}
	return r->login_service != NULL;
}

/* After a restart all users log in together, and each hash costs as much as dozens of logins. */
static void store_login_cache(const struct role *r)
{
	const bool is_main_process = r->takeover == NULL && !r->has_retired;
	const int cache = supervisor_is_there() && is_main_process ? login_service_export_cache(r->login_service) : -1;

	if (cache >= 0) {
		supervisor_store(cache);
		(void)close(cache);
	}
}

/* BEGIN comes after the signals: it may find at once that this process has to end (ending.h). */
static bool open_all(struct role *r, struct fault *why)
{
	const struct config *c = r->config;

	certificate_watch_reset(r);
	r->users = role_is_separated(r) ? users_open_masked(c, why) : users_open(config_string(c, "users_file"), why);
	if (r->users == NULL || !reload_open_tls(c, &r->tls_server, &r->tls_client, why))
		return false;
	if (!reload_open_cyrus_tls(c, &r->tls_cyrus, why))
		return false;
	users_use_default_domain(r->users, c);
	if (config_switch(c, "username_tolower"))
		users_ignore_case(r->users);
	/* Ask the old process first: one that hangs can hold the lock of the registry, which both share. */
	if ((r->class->has_successors && !takeover_begin(r, why)) || !open_registry(r, why) ||
	    !start_time_trust(r, why))
		return false;
	role_crashes_load();
	network_list_prepare(c, PRIVILEGED_NETWORKS);
	if (!open_login_service(r, why) || !r->class->open(r->arg, r, why))
		return false;
	if (r->class->serves_people)
		permit_watches_open(r->home, c, r->users, r->tls_server);
	r->opened_ms = clock_mono_ms();
	return start_loops(r, why) && open_listeners(r, why) && bind_admin(r, why) && take_signals(r, why) &&
	       r->class->begin(r->arg, why) && (r->takeover != NULL || role_serve_admin(r, why));
}

/* The main thread's loop has ended. False with WHY, which may be NULL: the role has failed. */
static bool close_all(struct role *r, struct fault *why)
{
	bool is_well;

	admin_stop(r->admin);
	if (r->class->end != NULL)
		r->class->end(r->arg);
	login_service_stop(r->login_service);
	store_login_cache(r);
	admin_close(&r->admin);
	if (r->class->has_loops)
		loops_stop(&r->loops);
	loop_join(&r->home);
	is_well = r->class->close(r->arg, why);
	tls_free(&r->tls_server);
	tls_free(&r->tls_client);
	tls_free(&r->tls_cyrus);
	permit_watches_close();
	login_service_close(&r->login_service);
	users_close(&r->users);
	registry_close();
	time_trust_stop();
	roster_free(&r->roster);
	trace_stop();
	events_stop();
	(void)pthread_mutex_destroy(&r->lock);
	return is_well;
}

bool role_run(const struct role_class *class, void *arg, const struct config *config, struct fault *why)
{
	struct role r = { .class = class, .arg = arg, .config = config };
	const char *identity = class->identity != NULL ? class->identity : config_string(config, "member");
	size_t passed = supervisor_take_sockets();

	if (identity != NULL)
		log_set_identity(identity);
	if (!check_config(class, config, why) || (r.home = loop_new(why)) == NULL)
		return false;
	runner_init(role_process(&r), config);
	role_crashes_install(&r);
	monitoring_start(&r, identity);
	config_log_notices(config);
	(void)resources_claim_descriptors();
	log_event(LOG_INFO, "role.resources.found", LOG_U64("cores", resources_cores()),
	          LOG_U64("memory", resources_memory()));
	role_await_network(&r);
	(void)pthread_mutex_init(&r.lock, NULL);
	r.roster = roster_new(class->kind, config);
	r.has_started = open_all(&r, why);
	if (r.has_started)
		supervisor_warn_unused(passed);
	inherited_close();
	if (!r.has_started)
		role_stop_serving(&r);
	else if (r.takeover != NULL)
		takeover_finish(&r);
	else
		role_begin_serving(&r);
	loop_run(r.home);
	return close_all(&r, r.has_started ? why : NULL) && r.has_started;
}
