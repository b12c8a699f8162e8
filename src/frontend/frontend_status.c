/* frontend_status.c - what a frontend tells of itself on admin_listen. Any thread. */
#include "frontend_status.h"

#include "capabilities.h"
#include "fe_part.h"
#include "json.h"
#include "login_monitor.h"
#include "metric.h"
#include "net_interfaces.h"
#include "on_demand.h"
#include "outcomes.h"
#include "registry_link.h"
#include "role.h"

#define INSTALLED_FRONTEND "/etc/roost/frontend.conf" /* which `roost setup` can convert */

const char *frontend_role(const struct readiness *r)
{
	(void)r;
	return "frontend";
}

void frontend_copy_conditions(void *arg, struct readiness *r)
{
	const unsigned gates = GATE_READY | GATE_TAKEOVER;
	struct frontend *fe = arg;
	const bool awaits_registry = role_awaits_registry(fe->role);

	readiness_require(r, gates | GATE_CLIENTS, "mailboxes", locations_is_ready(fe->locations),
	                  "it is waiting for the mailbox list from the mupdate server");
	readiness_require(r, gates, "servers", !locations_lacks_servers(fe->locations),
	                  "it is waiting for the backends' addresses from the mupdate server");
	readiness_require(r, gates, "accounts", !awaits_registry || on_demand_is_active(),
	                  "it is waiting for the accounts from the mupdate server");
	readiness_require(r, gates, "capabilities", capabilities_is_settled(fe->capabilities),
	                  "it has not tried every server yet");
}

void frontend_conditions(void *arg, struct readiness *r)
{
	struct frontend *fe = arg;
	const bool awaits_registry = role_awaits_registry(fe->role);

	frontend_copy_conditions(fe, r);
	if (role_is_separated(fe->role))
		readiness_require(r, GATE_READY | GATE_TAKEOVER, "login", login_monitor_state() == LOGIN_PROCESS_READY,
		                  "it is waiting for its login process");
	if (role_is_separated(fe->role))
		readiness_require(
			r, GATE_READY, "login_accounts", !login_monitor_is_cut_off(),
			"its login process lacks changes of the accounts, and does not reach the mupdate server");
	readiness_require(r, GATE_READY, "backends", !outcomes_is_cut_off(fe->outcomes), "it reaches no backend");
	/* The process that it replaces serves from complete copies, so an interim copy is not enough. */
	readiness_require(r, GATE_TAKEOVER, "copies", !awaits_registry && locations_is_followed(fe->locations),
	                  "its own copies are still loading");
}

void frontend_probe(void *arg)
{
	struct frontend *fe = arg;

	outcomes_refresh(fe->outcomes);
	login_monitor_probe();
}

void frontend_begin_trial(void *arg, bool is_thorough)
{
	struct frontend *fe = arg;

	FE_PARTS_EACH (part, fe, begin_trial)
		part->begin_trial(fe, is_thorough);
}

/* keepalived moves all addresses together. */
static void service_address_json(const struct config *c, struct buffer *to)
{
	struct ip_address address;
	struct bytes first;
	bool is_held;

	if (!config_word(c, "service_address", 0, &first) || !ip_address_parse(first, &address))
		return;
	if (!net_interfaces_have(&address, &is_held))
		return;
	json_key(to, "service_address");
	buffer_add_u8(to, '{');
	json_key_string(to, "address", first);
	json_key_bool(to, "held", is_held);
	buffer_add_u8(to, '}');
}

void frontend_status_json(void *arg, struct buffer *to)
{
	struct frontend *fe = arg;
	const struct readiness now = role_readiness(fe->role);

	buffer_add_u8(to, '{');
	json_key_string(to, "role", BYTES_LIT("frontend"));
	json_key_string(to, "name", bytes_of(fe->name));
	readiness_json(&now, to);
	json_key_bool(to, "draining", role_is_draining(fe->role));
	json_key_u64(to, "imap_sessions", atomic_load(&fe->imap_sessions));
	json_key_u64(to, "lmtp_sessions", atomic_load(&fe->lmtp_sessions));
	json_key_u64(to, "managesieve_sessions", role_connections(fe->role, "sieve_listen"));
	json_key_u64(to, "pop3_sessions", atomic_load(&fe->pop3_sessions));
	json_key_u64(to, "accepted", atomic_load(&fe->accepted));
	json_key_u64(to, "refused", atomic_load(&fe->refused));
	json_key_u64(to, "resent", atomic_load(&fe->resent));
	locations_status_json(fe->locations, to);
	json_key_u64(to, "waiting_deliveries", atomic_load(&fe->waiting_deliveries));
	outcomes_json(fe->outcomes, to);
	service_address_json(fe->config, to);
	if (!role_is_separated(fe->role) && bytes_equal_str(bytes_of(config_path(fe->config)), INSTALLED_FRONTEND))
		json_key_bool(to, "can_separate", true);
	FE_PARTS_EACH (part, fe, status_json)
		part->status_json(fe, to);
	role_facts_json(fe->role, to);
	buffer_add_u8(to, '}');
}

void frontend_metrics(void *arg, struct buffer *to)
{
	struct frontend *fe = arg;

	metric_add(to, "roost_frontend_imap_sessions", atomic_load(&fe->imap_sessions));
	metric_add(to, "roost_frontend_lmtp_sessions", atomic_load(&fe->lmtp_sessions));
	metric_add(to, "roost_frontend_managesieve_sessions", role_connections(fe->role, "sieve_listen"));
	metric_add(to, "roost_frontend_pop3_sessions", atomic_load(&fe->pop3_sessions));
	metric_add(to, "roost_frontend_draining", role_is_draining(fe->role));
	metric_add(to, "roost_frontend_logins_total", atomic_load(&fe->logins));
	metric_add(to, "roost_frontend_login_failures_total", atomic_load(&fe->login_failures));
	metric_add(to, "roost_frontend_commands_total", atomic_load(&fe->commands));
	metric_add(to, "roost_frontend_accepted_total", atomic_load(&fe->accepted));
	metric_add(to, "roost_frontend_refused_total", atomic_load(&fe->refused));
	metric_add(to, "roost_frontend_resent_total", atomic_load(&fe->resent));
	metric_add(to, "roost_frontend_inflight_octets", atomic_load(&fe->inflight.now));
	metric_add(to, "roost_frontend_buffered_bytes", atomic_load(&fe->inflight.buffered));
	metric_add(to, "roost_frontend_mailboxes", locations_count(fe->locations));
	if (role_is_separated(fe->role))
		login_monitor_metrics(to);
	else
		login_service_metrics(fe->login_service, to);
	metric_add(to, "roost_frontend_waiting_deliveries", atomic_load(&fe->waiting_deliveries));
	outcomes_metrics(fe->outcomes, to);
	FE_PARTS_EACH (part, fe, metrics)
		part->metrics(fe, to);
	role_facts_metrics(fe->role, to);
	tls_metrics(fe->tls, to);
}
