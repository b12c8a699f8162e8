/* role_facts.c - what every daemon tells of itself whatever its role: version, clock, certificate, disks, traffic. */
#include <string.h>

#include "account.h"
#include "alerts.h"
#include "audit_event.h"
#include "backup_agent.h"
#include "certificate_watch.h"
#include "clock.h"
#include "conn_limits.h"
#include "damaged_files.h"
#include "deferrals.h"
#include "descriptors.h"
#include "file.h"
#include "graphs.h"
#include "health.h"
#include "json.h"
#include "library.h"
#include "login_counts.h"
#include "login_door.h"
#include "loop_beat.h"
#include "metric.h"
#include "peer_link.h"
#include "pool.h"
#include "registry_link.h"
#include "registry_sync.h"
#include "reload_state.h"
#include "role_crashes.h"
#include "role_naming.h"
#include "role_private.h"
#include "role_settings.h"
#include "role_site_hosts.h"
#include "runner.h"
#include "sandbox.h"
#include "sending.h"
#include "separation.h"
#include "ticket_key.h"
#include "tls_public.h"
#include "unlisted_daemons.h"
#include "version.h"

/* A daemon serves from its stored copies if the mupdate server has neither answered nor refused it for this long. */
#define FIRST_CONTACT_MS 5000

struct disk {
	const char *name, *path;
	uint64_t free, size; /* 0 of 0: the system does not tell */
};

/* A backend's partitions, or another role's `configdirectory`. False: there are only I of them. */
static bool measure_disk(const struct role *r, size_t i, struct disk *d)
{
	struct file_space space;

	*d = (struct disk){ "configdirectory", config_string(r->config, "configdirectory"), 0, 0 };
	if (r->class->kind == ROSTER_MEMBER ? !config_family(r->config, "partition-", i, &d->name, &d->path) : i > 0)
		return false;
	if (d->path != NULL && (space = file_space(d->path)).size != UINT64_MAX) {
		d->free = space.available;
		d->size = space.size;
	}
	return true;
}

static void disks_json(const struct role *r, struct buffer *to)
{
	struct disk d;

	json_key(to, "disks");
	buffer_add_u8(to, '[');
	for (size_t i = 0; measure_disk(r, i, &d); i++) {
		if (d.size == 0)
			continue;
		json_sep(to);
		buffer_add_u8(to, '{');
		json_key_string(to, "path", bytes_of(d.path));
		json_key_u64(to, "free", d.free);
		json_key_u64(to, "size", d.size);
		buffer_add_u8(to, '}');
	}
	buffer_add_u8(to, ']');
}

static void disks_metric(const struct role *r, const char *name, bool is_free, struct buffer *to)
{
	struct disk d;

	for (size_t i = 0; measure_disk(r, i, &d); i++) {
		if (d.size == 0)
			continue;
		buffer_addf(to, "%s{", name);
		metric_add_label(to, "partition", d.name);
		buffer_addf(to, "} %llu\n", (unsigned long long)(is_free ? d.free : d.size));
	}
}

/* Users check a frontend's certificate. Daemons check each other's unless they talk in the clear. */
static bool needs_certificate(const struct role *r)
{
	const char *at = role_address(r, r->class->kind == ROSTER_MUPDATE ? "mupdate_listen" : "imap_listen");

	return r->class->kind == ROSTER_FRONTEND ||
	       (peer_link_uses_tls(r->config) && !net_address_is_loopback(bytes_of(at)));
}

static bool depends_on_own_certificate(const struct role *r)
{
	return r->needs_certificate && !tls_public_is_default(r->tls_server);
}

static void certificate_json(const struct role *r, struct buffer *to)
{
	int64_t from_s, to_s;

	if (!tls_validity(r->tls_server, &from_s, &to_s))
		return;
	json_key(to, "certificate");
	buffer_addf(to, "{\"not_before\":%lld,\"not_after\":%lld", (long long)from_s, (long long)to_s);
	json_key_bool(to, "needed", depends_on_own_certificate(r));
	if (tls_authority_expiry(r->tls_server, r->tls_client, &to_s))
		json_key_u64(to, "authority_not_after", (uint64_t)to_s);
	buffer_add_u8(to, '}');
}

/* A full port has room for a moment whenever a client leaves, so the last percent counts as full. */
static void full_ports_json(struct role *r, struct buffer *to)
{
	const uint64_t max = config_number(r->config, "max_connections");

	json_key(to, "full");
	buffer_add_u8(to, '{');
	for (const struct role_service *s = r->class->services; s->key != NULL; s++) {
		if (!config_is_set(r->config, s->key))
			continue;
		if (role_connections(r, s->key) >= max - max / 100)
			json_key_string(to, s->key, bytes_of(conn_limit_name(CONN_LIMIT_TOTAL)));
		else if (descriptors_are_exhausted(s->is_for_users ? DESCRIPTOR_FOR_USER : DESCRIPTOR_FOR_DAEMON))
			json_key_string(to, s->key, bytes_of(conn_limit_name(CONN_LIMIT_DESCRIPTORS)));
	}
	buffer_add_u8(to, '}');
}

static void accounts_json(struct buffer *to)
{
	struct registry_txn *t = registry_read();

	json_key_bool(to, "keeps_accounts", accounts_are_kept(t));
	registry_end(&t);
}

static void mupdate_addresses_json(const struct role *r, struct buffer *to)
{
	struct bytes word;
	size_t count = 0;

	while (config_word(r->config, "mupdate_server", count, &word))
		count++;
	json_key_u64(to, "mupdate_addresses", count);
}

static void stalled_pool_json(struct buffer *to)
{
	const char *name = pool_find_stalled();

	if (name != NULL)
		json_key_string(to, "stalled_pool", bytes_of(name));
}

void role_facts_json(struct role *r, struct buffer *to)
{
	json_key_string(to, "version", bytes_of(roost_version));
	json_key_u64(to, "time", (uint64_t)clock_wall_s());
	json_key_u64(to, "uptime_s", (clock_mono_ms() - r->began_ms) / 1000);
	json_key_bool(to, "accepts_tickets",
	              config_is_set(r->config, "frontend_accounts") && config_is_set(r->config, "ticket_key"));
	json_key_bool(to, "has_command_accounts", login_door_has_command_accounts(r->config, r->users));
	json_key_bool(to, "knows_second_passwords", true);
	json_key_bool(to, "has_restrict_backends", config_switch(r->config, "restrict_backends"));
	json_key_bool(to, "knows_site_domain", true);
	if (roster_is_joining(r->roster))
		json_key_bool(to, "joining", true);
	if (r->is_stopping)
		json_key_bool(to, "exiting", true);
	certificate_json(r, to);
	tls_public_json(r->tls_server, to);
	disks_json(r, to);
	roster_lost_json(r->roster, to);
	full_ports_json(r, to);
	login_service_refresh(r->login_service);
	reload_state_json(to);
	role_settings_json(r, to);
	registry_json(to);
	if (registry_sync_is_ahead())
		json_key_bool(to, "registry_ahead", true);
	runner_status_json(to);
	stalled_pool_json(to);
	audit_events_json(to);
	damaged_files_json(to);
	role_crashes_json(to);
	library_problem_json(to);
	ticket_key_json(r->config, to);
	sandbox_json(to);
	alerts_status_json(to);
	unlisted_daemon_json(r->config, to);
	accounts_json(to);
	backup_agent_json(r, to);
	if (!registry_is_loading() && role_process(r) != RUNS_IN_LOGIN)
		role_site_hosts_json(r, to);
	if (!r->class->serves_people)
		return;
	mupdate_addresses_json(r, to);
	json_key_u64(to, "user_logins", login_service_user_logins(r->login_service));
	login_service_lookups_json(to);
	login_service_refusals_json(r->login_service, to);
	deferrals_json(to);
	sending_status_json(r->config, to);
	role_naming_json(r, to);
	traffic_json(&r->traffic, to);
}

void role_facts_metrics(const struct role *r, struct buffer *to)
{
	conn_limit_metrics(to);
	registry_metrics(to);
	backup_agent_metrics(r, to);
	disks_metric(r, "roost_disk_free_bytes", true, to);
	disks_metric(r, "roost_disk_size_bytes", false, to);
	if (!r->class->serves_people)
		return;
	histogram_write(&r->traffic.durations, "roost_delivery_seconds", to);
	sending_metrics(to);
}

static void sample_traffic(struct role *r)
{
	uint64_t sessions = 0;

	for (const struct role_service *s = r->class->services; s->key != NULL; s++) {
		if (strncmp(s->key, "lmtp", 4) != 0 && strcmp(s->key, "csync_listen") != 0 &&
		    strncmp(s->key, "socketmap", 9) != 0 && strncmp(s->key, "dovecot", 7) != 0 &&
		    strcmp(s->key, "policy_listen") != 0 && !s->is_http)
			sessions += role_connections(r, s->key);
	}
	if (r->class->kind == ROSTER_FRONTEND)
		graphs_sample(r->traffic.delivered, sessions, login_service_refusals(r->login_service));
	traffic_sample(&r->traffic, sessions);
}

static void run_sampler(void *arg)
{
	struct role *r = arg;

	timer_start_on_beat(r->sampler, r->home, TRAFFIC_STEP_S * 1000);
	if (r->admin != NULL && r->class->serves_people)
		sample_traffic(r);
	certificate_watch_step(r);
	role_return_free_memory();
}

static void tell_roster(void *arg, struct buffer *to)
{
	const struct role *r = arg;

	roster_json(r->roster, to);
}

static bool locks_out(const struct role *r)
{
	int64_t from_s, to_s;

	return tls_validity(r->tls_server, &from_s, &to_s) &&
	       !health_certificate_is_valid(from_s, to_s, clock_wall_s()) && depends_on_own_certificate(r);
}

static void list_conditions(void *arg, struct readiness *to)
{
	const struct role *r = arg;

	readiness_require(to, GATE_START | GATE_READY, "started", atomic_load(&r->is_accepting), "it is starting");
	r->class->conditions(r->arg, to);
	readiness_require(to, GATE_READY, "certificate", !locks_out(r), "its certificate is expired or not valid yet");
	readiness_require(to, GATE_READY, "running", !role_is_draining(r) && !r->is_stopping, "it is stopping");
}

struct readiness role_readiness(struct role *r)
{
	struct readiness now = { 0 };

	list_conditions(r, &now);
	return now;
}

bool role_awaits_registry(const struct role *r)
{
	/* In the order of a start, so that no moment between the connection and the synchronization is missed. */
	const bool is_connecting = !registry_is_current() && roster_is_joining(r->roster) &&
	                           clock_mono_ms() < r->opened_ms + FIRST_CONTACT_MS;

	return is_connecting || registry_is_loading();
}

void role_facts_begin(struct role *r)
{
	r->source.daemon = (struct admin_daemon){ tell_roster, list_conditions, r };
	r->began_ms = clock_mono_ms();
	r->needs_certificate = needs_certificate(r);
	if (r->admin != NULL && r->class->kind == ROSTER_FRONTEND)
		graphs_start();
	r->sampler = timer_new(r->home, run_sampler, r);
	timer_start_on_beat(r->sampler, r->home, TRAFFIC_STEP_S * 1000);
}
