/* frontend.c - the role: the services that a frontend offers, the directory's follower, what it tells of itself. */
#include "frontend.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "account_placer.h"
#include "alloc.h"
#include "capabilities.h"
#include "clock.h"
#include "config_advice.h"
#include "dkim_secret.h"
#include "fe_api.h"
#include "fe_call.h"
#include "fe_domain_status.h"
#include "fe_imap.h"
#include "fe_link.h"
#include "fe_managesieve.h"
#include "fe_mta.h"
#include "fe_pop3.h"
#include "fe_push.h"
#include "fe_queue.h"
#include "fe_recheck.h"
#include "fe_web.h"
#include "frontend_private.h"
#include "line_session.h"
#include "local_socket.h"
#include "log.h"
#include "login_channel.h"
#include "login_monitor.h"
#include "login_port.h"
#include "mail_path.h"
#include "names.h"
#include "graphs.h"
#include "outcomes.h"
#include "policy.h"
#include "public_site.h"
#include "registry.h"
#include "registry_link.h"
#include "role.h"
#include "separation.h"
#include "sieve_config.h"
#include "smtp_sessions.h"
#include "source_driver.h"
#include "sources_host.h"
#include "ticket_store.h"
#include "trace.h"

/* Between two looks. In the first time a failover may be under way. */
#define RETRY_FIRST_MS 20
#define RETRY_LAST_MS 500
#define FAILOVER_MS 3000

uint64_t fe_wait_ms(struct fe_wait *w, uint64_t deadline_ms, uint64_t now_ms)
{
	uint64_t waited;

	/* Another deadline: another command. */
	if (w->deadline_ms != deadline_ms)
		*w = (struct fe_wait){ now_ms, deadline_ms };
	waited = now_ms - w->since_ms;
	if (waited <= FAILOVER_MS)
		return RETRY_FIRST_MS;
	waited = RETRY_FIRST_MS + (waited - FAILOVER_MS) / 8;
	return waited < RETRY_LAST_MS ? waited : RETRY_LAST_MS;
}

void fe_choose_id(char id_r[FRONTEND_ID_SIZE])
{
	uint8_t random[(FRONTEND_ID_SIZE - 1) / 2];

	if (getrandom(random, sizeof(random), 0) != (ssize_t)sizeof(random))
		abort(); /* it cannot be: so few bytes always come whole */
	trace_id_write(random, id_r);
}

struct fe_shard *fe_shard_of(struct frontend *fe, const struct loop *loop)
{
	for (size_t i = 0; i < fe->loops.count; i++) {
		if (fe->shards[i].loop == loop)
			return &fe->shards[i];
	}
	abort();
}

void fe_session_begin(struct fe_session *s, const struct fe_session_class *class, struct frontend *fe,
                      const struct conn *c)
{
	s->shard = fe_shard_of(fe, conn_loop(c));
	s->class = class;
	s->began = clock_wall_s();
	list_push(&s->shard->sessions, &s->in_shard);
}

void fe_session_notice(struct fe_session *s, enum fe_notice why)
{
	if (s->has_notice)
		return;
	s->has_notice = true;
	s->class->notice(s, why);
}

struct shard_message {
	struct fe_shard *shard;
	fe_shard_fn *fn;
	char *name;
};

static void deliver_shard_message(void *arg)
{
	struct shard_message *m = arg;

	m->fn(m->shard, m->name);
	free(m->name);
	free(m);
}

void frontend_post_to_shards(struct frontend *fe, fe_shard_fn *fn, struct bytes name)
{
	for (size_t i = 0; i < fe->loops.count && !fe->is_stopping; i++) {
		struct shard_message *m = must_alloc(sizeof(*m));

		*m = (struct shard_message){ &fe->shards[i], fn, bytes_to_str(name) };
		loop_post(fe->loops.at[i], deliver_shard_message, m);
	}
}

struct line_server frontend_line_server(struct frontend *fe)
{
	return (struct line_server){ .config = fe->config,
		                     .name = fe->name,
		                     .login_service = fe->login_service,
		                     .tls = fe->tls,
		                     .login_failures = &fe->login_failures,
		                     .inflight = &fe->inflight };
}

/* Deliveries and commands that wait for a master look again by themselves. */
static void on_server_changed(void *arg, struct bytes server)
{
	struct frontend *fe = arg;

	outcomes_reset(fe->outcomes, server, true);
	capabilities_look(fe->capabilities, server);
	frontend_post_to_shards(fe, fe_links_check_master, server);
}

static void on_master_doubted(void *arg, struct bytes server)
{
	struct frontend *fe = arg;

	outcomes_doubt(fe->outcomes, server);
}

static void end_sessions_of_name(struct fe_shard *shard, const char *user)
{
	LIST_EACH(m, &shard->sessions)
	{
		struct fe_session *s = LIST_OBJECT(m, struct fe_session, in_shard);
		struct fe_session_facts f = { .user = NULL };

		if (s->class->describe != NULL)
			s->class->describe(s, &f);
		if (f.user != NULL && strcmp(f.user, user) == 0)
			fe_session_notice(s, FE_NOTICE_ENDED);
	}
}

/* A permit does not notice the rename or deletion of a user without an account, as in a cluster that keeps none. */
static void on_user_leaves(void *arg, struct bytes root)
{
	struct frontend *fe = arg;
	const struct names names = names_of(fe->config, BYTES_NONE, true);
	struct buffer user = { 0 };

	(void)names_owner(&names, root, &user);
	if (!auth_is_admin(fe->config, buffer_bytes(&user)))
		frontend_post_to_shards(fe, end_sessions_of_name, buffer_bytes(&user));
	buffer_fini(&user);
}

static void on_server_gone(void *arg, struct bytes server)
{
	struct frontend *fe = arg;

	outcomes_reset(fe->outcomes, server, false);
	capabilities_forget(fe->capabilities, server);
}

static void on_list_whole(void *arg)
{
	struct frontend *fe = arg;

	capabilities_list_is_whole(fe->capabilities);
	frontend_names_check(fe);
}

static void on_interim_serving(void *arg)
{
	struct frontend *fe = arg;

	capabilities_servers_are_known(fe->capabilities);
}

static const struct locations_events list_events = { .changed = on_server_changed,
	                                             .doubted = on_master_doubted,
	                                             .gone = on_server_gone,
	                                             .whole = on_list_whole,
	                                             .serving = on_interim_serving,
	                                             .user_leaves = on_user_leaves,
	                                             .moved = frontend_tree_moved };

/* Tell COUNT of the shard's sessions to go, of those that have not been told. */
static void give_notice(struct fe_shard *sh, size_t count)
{
	LIST_EACH(m, &sh->sessions)
	{
		struct fe_session *s = LIST_OBJECT(m, struct fe_session, in_shard);

		if (s->has_notice || count == 0)
			continue;
		count--;
		fe_session_notice(s, FE_NOTICE_STOPPING);
	}
}

static void end_shard(void *arg)
{
	struct fe_shard *sh = arg;

	sh->is_ending = true;
	timed_requests_stop();
	give_notice(sh, SIZE_MAX);
	fe_lmtp_end_idle(sh);
	fe_web_end_sessions(sh);
	fe_calls_end_shard(sh);
	fe_push_end_shard(sh);
	login_channel_keep(false);
}

struct dismissal {
	struct fe_shard *shard;
	size_t count;
};

static void dismiss_here(void *arg)
{
	struct dismissal *d = arg;

	give_notice(d->shard, d->count);
	free(d);
}

static void take_limits(struct frontend *fe)
{
	fe->max_message = config_number(fe->config, "maxmessagesize");
	inflight_configure(&fe->inflight, fe->config);
	fe->progress_ms = config_number(fe->config, "imap_progress_ms");
}

static bool open_role(void *arg, struct role *r, struct fault *why)
{
	struct frontend *fe = arg;

	fe->role = r;
	fe->home = r->home;
	fe->users = r->users;
	fe->login_service = r->login_service;
	fe->tls = r->tls_server;
	fe->tls_client = r->tls_client;
	if (is_login_process(fe->config))
		return users_publish_masked(fe->users, why);
	frontend_load_certificates(fe);
	return trace_start(r->config, NULL, why);
}

static void open_shards(struct frontend *fe)
{
	fe->loops = fe->role->loops;
	fe->shards = must_calloc(fe->loops.count, sizeof(*fe->shards));
	for (size_t i = 0; i < fe->loops.count; i++) {
		fe->shards[i].fe = fe;
		fe->shards[i].loop = fe->loops.at[i];
		list_init(&fe->shards[i].sessions);
		list_init(&fe->shards[i].disabled);
		list_init(&fe->shards[i].lmtp_idle);
		list_init(&fe->shards[i].own_idle);
		list_init(&fe->shards[i].call_lanes);
		list_init(&fe->shards[i].links);
	}
}

static void count_frontend_requests(void *outcomes, int64_t *requests_r, int64_t *served_r)
{
	const struct outcome_counts totals = outcomes_totals(outcomes);

	*served_r = (int64_t)totals.of[OUTCOME_SERVED];
	*requests_r = (int64_t)outcome_counts_sum(&totals);
}

static bool begin(void *arg, struct fault *why)
{
	struct frontend *fe = arg;
	const struct locations_options po = {
		.config = fe->config,
		.name = fe->name,
		.tls = fe->tls_client,
		.at = role_services(fe->role),
		.roster = fe->role->roster,
		.is_successor = role_is_successor(fe->role),
		.events = &list_events,
		.arg = fe,
	};

	open_shards(fe);
	fe_web_begin(fe);
	login_monitor_start(fe);
	fe_domain_status_begin();
	fe->push = fe_push_new(fe);
	fe->smtp_sessions = smtp_sessions_new(fe->config, fe->users);
	fe->capabilities = capabilities_new(fe);
	fe->locations = locations_open(fe->home, &po, why);
	if (fe->locations == NULL)
		return false;
	capabilities_recall(fe->capabilities);
	outcomes_start(fe->outcomes);
	graphs_count_requests(count_frontend_requests, fe->outcomes);
	frontend_names_init(fe);
	if (!has_login_process(fe->config))
		fe->placer = account_placer_new(fe);
	login_service_know_mailboxes(fe->login_service, &fe->mailbox_names);
	return frontend_open_sources(fe, why);
}

static void succeed(void *arg)
{
	struct frontend *fe = arg;

	locations_succeed(fe->locations);
}

static void retire(void *arg)
{
	struct frontend *fe = arg;

	mail_path_stop(fe->mail_path);
	locations_retire(fe->locations);
	fe_queue_stop();
}

static void dismiss(void *arg, size_t count)
{
	struct frontend *fe = arg;

	for (size_t i = 0; i < fe->loops.count; i++) {
		struct dismissal *d = must_alloc(sizeof(*d));

		*d = (struct dismissal){ &fe->shards[i], 1 + count / fe->loops.count };
		loop_post_behind_input(fe->loops.at[i], dismiss_here, d);
	}
}

static void started(void *arg)
{
	struct frontend *fe = arg;

	config_advise(fe->config, ADVICE_FRONTEND);
	login_monitor_discard_hashes();
	mail_path_start(fe->mail_path);
	fe_queue_start(fe->config);
	fe_recheck_start(fe);
	log_event(LOG_INFO, "frontend.role.started", LOG_STR("imap", role_address(fe->role, "imap_listen")),
	          LOG_STR("lmtp", role_address(fe->role, "lmtp_listen")),
	          LOG_STR("pop3", role_address(fe->role, "pop3_listen")));
}

static void reloaded(void *arg, const struct fault *tls_why)
{
	struct frontend *fe = arg;

	if (tls_why != NULL)
		log_event(LOG_ERROR, "frontend.tls.unreadable", LOG_FAULT(tls_why));
	take_limits(fe);
	mail_path_start(fe->mail_path);
	frontend_reload_certificates(fe);
	fe_domain_status_reload();
	login_monitor_reload();
}

static enum role_wind wind_down(void *arg)
{
	const struct frontend *fe = arg;

	return role_wait_for_balancers(fe->role);
}

static void stop(void *arg)
{
	struct frontend *fe = arg;

	fe->is_stopping = true;
	if (fe->role != NULL && fe->role->has_started && !is_login_process(fe->config))
		log_event(LOG_INFO, "frontend.role.stopping");
	for (size_t i = 0; i < fe->loops.count; i++)
		loop_post_behind_input(fe->loops.at[i], end_shard, &fe->shards[i]);
	mail_path_stop(fe->mail_path);
	login_monitor_stop();
	listener_close(&fe->for_workers);
	fe_recheck_stop();
	fe_queue_stop();
	frontend_names_stop(fe);
	account_placer_stop(fe->placer);
	outcomes_stop(fe->outcomes);
	if (fe->capabilities != NULL)
		capabilities_stop(fe->capabilities);
	if (fe->locations != NULL)
		locations_stop(fe->locations);
}

static bool close_all(void *arg, struct fault *why)
{
	struct frontend *fe = arg;

	(void)why;
	mail_path_join(fe->mail_path);
	sources_close();
	ticket_store_close();
	fe_push_free(&fe->push);
	smtp_sessions_free(&fe->smtp_sessions);
	capabilities_free(&fe->capabilities);
	account_placer_free(&fe->placer);
	locations_free(&fe->locations);
	for (size_t i = 0; i < fe->loops.count; i++) {
		map_fini(&fe->shards[i].imap_sessions);
		fe_sessions_forget_disabled(&fe->shards[i]);
	}
	free(fe->shards);
	return true;
}

static const struct role_service services[] = {
	{ .key = "imap_listen", .accept = fe_imap_accept, IMAP_SERVICE },
	{ .key = "imaps_listen", .is_tls = true, .accept = fe_imap_accept, IMAP_SERVICE },
	{ .key = "lmtp_listen", .accept = fe_lmtp_accept, LMTP_SERVICE },
	{ .key = "lmtpsocket", .is_local = true, .accept = fe_lmtp_accept, LMTP_SERVICE },
	{ .key = "pop3_listen", .accept = fe_pop3_accept, POP3_SERVICE },
	{ .key = "pop3s_listen", .is_tls = true, .accept = fe_pop3_accept, POP3_SERVICE },
	{ .key = "sieve_listen", .accept = fe_managesieve_accept, MANAGESIEVE_SERVICE },
	{ .key = "http_listen", .accept = fe_web_accept_user, HTTP_SERVICE },
	{ .key = "https_listen", .is_tls = true, .accept = fe_web_accept_user, HTTP_SERVICE },
	{ .key = "api_listen", .may_be_tls = true, .accept = fe_web_accept_admin, HTTP_SERVICE },
	{ .key = "socketmap_listen", .accept = fe_socketmap_accept },
	{ .key = "socketmap_socket", .is_local = true, .accept = fe_socketmap_accept },
	{ .key = "dovecot_auth_listen", .accept = fe_dovecot_auth_accept },
	{ .key = "dovecot_auth_socket", .is_local = true, .accept = fe_dovecot_auth_accept },
	{ .key = "policy_listen", .accept = fe_policy_accept },
	{ .key = NULL },
};

static config_check_fn *const frontend_checks[] = { sieve_config_check,
	                                            fe_mta_check_config,
	                                            source_check_config,
	                                            frontend_check_certificate_keys,
	                                            public_site_check_config,
	                                            fe_api_check_config,
	                                            dkim_secret_check_config,
	                                            login_monitor_check_config,
	                                            NULL };

static const struct role_class frontend_class = {
	.kind = ROSTER_FRONTEND,
	.name = "frontend",
	.noun = "a frontend",
	.needed_keys = "configdirectory member mupdate_server users_file proxy_authname",
	.services = services,
	.has_loops = true,
	.serves_people = true,
	.has_successors = true,
	.admin = { .role = frontend_role,
	           .status_json = frontend_status_json,
	           .metrics = frontend_metrics,
	           .probe = frontend_probe },
	.conditions = frontend_conditions,
	.checks = frontend_checks,
	.open = open_role,
	.begin = begin,
	.succeed = succeed,
	.retire = retire,
	.dismiss = dismiss,
	.started = started,
	.reloaded = reloaded,
	.wind_down = wind_down,
	.stop = stop,
	.close = close_all,
};

/* ---- the login process, which follows the directory as a frontend does ---- */

static bool begin_login_process(void *arg, struct fault *why)
{
	struct frontend *fe = arg;

	return begin(fe, why) && (fe->for_workers = login_port_open_for_workers(fe, why)) != NULL;
}

static void login_process_started(void *arg)
{
	const struct frontend *fe = arg;

	config_advise_on_rights(fe->config);
	log_event(LOG_INFO, "login.role.started", LOG_STR("socket", config_string(fe->config, "login_socket")));
}

static void login_process_reloaded(void *arg, const struct fault *tls_why)
{
	if (tls_why != NULL)
		log_event(LOG_ERROR, "frontend.tls.unreadable", LOG_FAULT(tls_why));
	take_limits(arg);
	fe_domain_status_reload();
	fe_push_reload(arg);
	log_event(LOG_INFO, "login.role.reloaded");
}

static bool check_no_network_port(const struct config *c, struct fault *why)
{
	return !config_is_set(c, "admin_listen") ||
	       config_fault(c, "admin_listen", why,
	                    "a login process has no network port; its frontend reports its status");
}

static bool check_workers_socket(const struct config *c, struct fault *why)
{
	char *path = must_printf("%.*s/" WORKERS_SOCKET, BYTES_FMT(bytes_of(config_string(c, "configdirectory"))));
	const bool ok = local_check_path(path, why) ||
	                config_fault(c, "configdirectory", why, "its socket " WORKERS_SOCKET " %s", why->what);

	free(path);
	return ok;
}

static const struct role_class login_process_class = {
	.kind = ROSTER_FRONTEND,
	.name = "login",
	.noun = "a login process",
	.needed_keys =
		"frontend_config configdirectory member login_socket ticket_key users_file mupdate_server mupdate_authname proxy_authname proxy_password",
	.services =
		(const struct role_service[]){
			{ .key = "login_socket", .is_local = true, .accept = login_port_accept },
			{ .key = "dkim_socket", .is_local = true, .accept = fe_socketmap_accept },
			{ .key = NULL } },
	.has_loops = true,
	.serves_people = true,
	.conditions = frontend_copy_conditions,
	.checks = (config_check_fn *const[]){ source_check_config, fe_api_check_config, dkim_secret_check_config,
	                                      check_no_network_port, check_workers_socket, NULL },
	.open = open_role,
	.begin = begin_login_process,
	.started = login_process_started,
	.reloaded = login_process_reloaded,
	.stop = stop,
	.close = close_all,
};

void login_process_examine(const struct config *config, struct fault_list *to)
{
	role_examine(&login_process_class, config, to);
}

void login_process_examine_host(const struct config *config, struct fault_list *to)
{
	role_examine_host(&login_process_class, config, to);
}

void frontend_examine(const struct config *config, struct fault_list *to)
{
	role_examine(&frontend_class, config, to);
}

void frontend_examine_host(const struct config *config, struct fault_list *to)
{
	role_examine_host(&frontend_class, config, to);
	frontend_examine_certificates(config, to);
}

bool frontend_run(const struct config *config, struct fault *why)
{
	struct frontend *fe = must_calloc(1, sizeof(*fe));
	bool ok;

	fe->config = config;
	fe->name = config_string(config, "member");
	fe->outcomes = outcomes_new(fe);
	fe->mail_path = mail_path_new(fe);
	fe->calls = fe_calls_new();
	take_limits(fe);
	if (has_login_process(config))
		login_channel_use(config_string(config, "login_socket"));
	ok = role_run(is_login_process(config) ? &login_process_class : &frontend_class, fe, config, why);
	outcomes_free(&fe->outcomes);
	mail_path_free(&fe->mail_path);
	fe_calls_free(&fe->calls);
	free(fe);
	return ok;
}
