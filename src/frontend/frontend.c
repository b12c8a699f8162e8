/* frontend.c - runs a frontend or a login process, both of which are assembled from rows (fe_part.h). */
#include "frontend.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "address_forms.h"
#include "alloc.h"
#include "capabilities.h"
#include "config_advice.h"
#include "config_keys.h"
#include "fe_accounts_part.h"
#include "fe_imap.h"
#include "fe_lmtp.h"
#include "fe_managesieve.h"
#include "fe_part.h"
#include "fe_pop3.h"
#include "frontend_servers.h"
#include "frontend_status.h"
#include "log.h"
#include "login_channel.h"
#include "login_monitor.h"
#include "login_port.h"
#include "outcomes.h"
#include "runner.h"
#include "separation.h"
#include "trace.h"

#define MAX_CONFIG_CHECKS 24

/* Every later part may use the first three. */
static const struct fe_part *const core_parts[] = {
	&login_monitor_part, &fe_servers_part, &fe_names_part,       &fe_accounts_part, &fe_imap_part,
	&fe_lmtp_part,       &fe_pop3_part,    &fe_managesieve_part, &login_port_part,  NULL,
};

static const struct fe_part *const *frontend_wings;

/* The rows of one kind of process, and its class with their services and checks. */
struct assembly {
	struct role_class class;
	const struct fe_part *parts[FE_MAX_PARTS];
	struct role_service services[ROLE_SERVICES_MAX];
	config_check_fn *checks[MAX_CONFIG_CHECKS];
	size_t part_count, service_count, check_count;
};

struct frontend_process {
	struct frontend fe;
	struct assembly assembly;
};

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
	FE_PARTS_EACH (part, sh->fe, end_shard)
		part->end_shard(sh);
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
		list_init(&fe->shards[i].own_idle);
		list_init(&fe->shards[i].call_lanes);
		list_init(&fe->shards[i].links);
	}
}

static bool begin(void *arg, struct fault *why)
{
	struct frontend *fe = arg;
	const struct assembly *a = &LIST_OBJECT(fe, struct frontend_process, fe)->assembly;

	open_shards(fe);
	for (size_t i = 0; i < a->part_count; i++) {
		fe->parts[fe->part_count++] = a->parts[i];
		if (a->parts[i]->begin != NULL && !a->parts[i]->begin(fe, why))
			return false;
	}
	return true;
}

static void succeed(void *arg)
{
	struct frontend *fe = arg;

	FE_PARTS_EACH (part, fe, succeed)
		part->succeed(fe);
}

static void retire(void *arg)
{
	struct frontend *fe = arg;

	for (size_t i = fe->part_count; i-- > 0;) {
		if (fe->parts[i]->retire != NULL)
			fe->parts[i]->retire(fe);
	}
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

static void start_parts(struct frontend *fe)
{
	FE_PARTS_EACH (part, fe, started)
		part->started(fe);
	FE_PARTS_EACH (part, fe, jobs)
		runner_start(part->jobs, fe->home, fe);
}

static void started(void *arg)
{
	struct frontend *fe = arg;

	config_advise(fe->config, ADVICE_FRONTEND);
	start_parts(fe);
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
	if (fe->capabilities != NULL)
		capabilities_reload(fe->capabilities);
	FE_PARTS_EACH (part, fe, reloaded)
		part->reloaded(fe);
	if (is_login_process(fe->config))
		log_event(LOG_INFO, "login.role.reloaded");
	else
		frontend_reload_certificates(fe);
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
	for (size_t i = fe->part_count; i-- > 0;) {
		if (fe->parts[i]->stop != NULL)
			fe->parts[i]->stop(fe);
	}
}

static bool close_all(void *arg, struct fault *why)
{
	struct frontend *fe = arg;

	(void)why;
	for (size_t i = fe->part_count; i-- > 0;) {
		if (fe->parts[i]->close != NULL)
			fe->parts[i]->close(fe);
	}
	for (size_t i = 0; i < fe->loops.count; i++) {
		map_fini(&fe->shards[i].imap_sessions);
		fe_sessions_forget_disabled(&fe->shards[i]);
	}
	free(fe->shards);
	return true;
}

static config_check_fn check_listeners;

static const struct role_class frontend_class = {
	.kind = ROSTER_FRONTEND,
	.name = "frontend",
	.noun = "a frontend",
	.needed_keys = "configdirectory member mupdate_server users_file proxy_authname",
	.has_loops = true,
	.serves_people = true,
	.has_successors = true,
	.admin = { .role = frontend_role,
	           .status_json = frontend_status_json,
	           .metrics = frontend_metrics,
	           .probe = frontend_probe,
	           .begin_trial = frontend_begin_trial },
	.conditions = frontend_conditions,
	FE_CHECKS(frontend_check_certificate_keys, check_listeners, recipient_delimiter_check),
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

static void login_process_started(void *arg)
{
	struct frontend *fe = arg;

	config_advise_on_rights(fe->config);
	start_parts(fe);
	log_event(LOG_INFO, "login.role.started", LOG_STR("socket", config_string(fe->config, "login_socket")));
}

static const struct role_class login_process_class = {
	.kind = ROSTER_FRONTEND,
	.name = "login",
	.noun = "a login process",
	.needed_keys =
		"frontend_config configdirectory member login_socket ticket_key users_file mupdate_server mupdate_authname proxy_authname proxy_password",
	.has_loops = true,
	.serves_people = true,
	.conditions = frontend_copy_conditions,
	.open = open_role,
	.begin = begin,
	.started = login_process_started,
	.reloaded = reloaded,
	.stop = stop,
	.close = close_all,
};

/* ---- assembly ---- */

void frontend_set_wings(const struct fe_part *const *wings)
{
	frontend_wings = wings;
}

static bool has_part(const struct assembly *a, const struct fe_part *part)
{
	for (size_t i = 0; i < a->part_count; i++) {
		if (a->parts[i] == part)
			return true;
	}
	return false;
}

static void add_checks(struct assembly *a, config_check_fn *const *checks)
{
	for (; checks != NULL && *checks != NULL; checks++) {
		a->checks[a->check_count++] = *checks;
		assert(a->check_count < MAX_CONFIG_CHECKS);
	}
}

static void add_parts(struct assembly *a, enum fe_processes process, const struct fe_part *const *rows)
{
	for (; rows != NULL && *rows != NULL; rows++) {
		const struct fe_part *part = *rows;

		assert(part->processes != 0);
		if ((part->processes & process) == 0 || has_part(a, part))
			continue;
		add_parts(a, process, part->needs);
		assert(a->part_count < FE_MAX_PARTS);
		a->parts[a->part_count++] = part;
		add_checks(a, part->checks);
		for (const struct role_service *s = part->services; s != NULL && s->key != NULL; s++) {
			a->services[a->service_count++] = *s;
			assert(a->service_count < ROLE_SERVICES_MAX);
		}
	}
}

/* The result points into A. */
static const struct role_class *assemble(struct assembly *a, enum fe_processes process)
{
	*a = (struct assembly){ .class = process == FE_IN_LOGIN ? login_process_class : frontend_class };
	add_checks(a, a->class.checks);
	add_parts(a, process, core_parts);
	add_parts(a, process, frontend_wings);
	a->class.services = a->services;
	a->class.checks = a->checks;
	return &a->class;
}

/* A program that lacks a wing refuses that wing's ports. The role itself serves admin_listen. */
static bool check_listeners(const struct config *c, struct fault *why)
{
	struct assembly a;

	(void)assemble(&a, FE_IN_FRONTEND);
	for (const struct config_key *key = config_keys; key->name != NULL; key++) {
		const struct role_service *s = a.services;

		if (!bytes_ends(bytes_of(key->name), BYTES_LIT("_listen")) || strchr(key->used_by, 'F') == NULL ||
		    strcmp(key->name, "admin_listen") == 0 || !config_is_set(c, key->name))
			continue;
		while (s->key != NULL && strcmp(s->key, key->name) != 0)
			s++;
		if (s->key == NULL)
			return config_fault(c, key->name, why, "needs a wing that this program does not have");
	}
	return true;
}

void login_process_examine(const struct config *config, struct fault_list *to)
{
	struct assembly a;

	role_examine(assemble(&a, FE_IN_LOGIN), config, to);
}

void login_process_examine_host(const struct config *config, struct fault_list *to)
{
	struct assembly a;

	role_examine_host(assemble(&a, FE_IN_LOGIN), config, to);
}

void frontend_examine(const struct config *config, struct fault_list *to)
{
	struct assembly a;

	role_examine(assemble(&a, FE_IN_FRONTEND), config, to);
}

void frontend_examine_host(const struct config *config, struct fault_list *to)
{
	struct assembly a;

	role_examine_host(assemble(&a, FE_IN_FRONTEND), config, to);
	frontend_examine_certificates(config, to);
}

bool frontend_run(const struct config *config, struct fault *why)
{
	struct frontend_process *process = must_calloc(1, sizeof(*process));
	struct frontend *fe = &process->fe;
	bool ok;

	fe->config = config;
	fe->name = config_string(config, "member");
	fe->outcomes = outcomes_new(fe); /* it outlives the login service, which counts in it */
	take_limits(fe);
	if (has_login_process(config))
		login_channel_use(config_string(config, "login_socket"));
	ok = role_run(assemble(&process->assembly, is_login_process(config) ? FE_IN_LOGIN : FE_IN_FRONTEND), fe, config,
	              why);
	outcomes_free(&fe->outcomes);
	free(process);
	return ok;
}
