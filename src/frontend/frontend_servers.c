/* frontend_servers.c - opens the mailbox list, and passes its events to the links, sessions and probes. */
#include "frontend_servers.h"

#include <string.h>

#include "capabilities.h"
#include "fe_link.h"
#include "fe_lmtp_relay.h"
#include "fe_part.h"
#include "graphs.h"
#include "outcomes.h"
#include "policy.h"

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

static void on_master_complaint(void *arg, const struct complaint *c)
{
	struct frontend *fe = arg;

	outcomes_note_complaint(fe->outcomes, c);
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
	                                             .complained = on_master_complaint,
	                                             .gone = on_server_gone,
	                                             .whole = on_list_whole,
	                                             .serving = on_interim_serving,
	                                             .user_leaves = on_user_leaves,
	                                             .moved = frontend_tree_moved };

static void count_frontend_requests(void *outcomes, int64_t *requests_r, int64_t *served_r)
{
	const struct outcome_counts totals = outcomes_totals(outcomes);

	*served_r = (int64_t)totals.of[OUTCOME_SERVED];
	*requests_r = (int64_t)outcome_counts_sum(&totals);
}

static bool begin_servers(struct frontend *fe, struct fault *why)
{
	static const struct outcomes_hooks hooks = { capabilities_probe, lmtp_relay_probe, fe_links_check_master };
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

	fe->capabilities = capabilities_new(fe);
	fe->locations = locations_open(fe->home, &po, why);
	if (fe->locations == NULL)
		return false;
	capabilities_recall(fe->capabilities);
	outcomes_start(fe->outcomes, &hooks);
	graphs_count_requests(count_frontend_requests, fe->outcomes);
	return true;
}

static void take_over_list(struct frontend *fe)
{
	locations_succeed(fe->locations);
}

static void hand_over_list(struct frontend *fe)
{
	locations_retire(fe->locations);
}

static void stop_servers(struct frontend *fe)
{
	outcomes_stop(fe->outcomes);
	capabilities_stop(fe->capabilities);
	if (fe->locations != NULL)
		locations_stop(fe->locations);
}

static void close_servers(struct frontend *fe)
{
	capabilities_free(&fe->capabilities);
	locations_free(&fe->locations);
}

const struct fe_part fe_servers_part = {
	.processes = FE_IN_BOTH,
	.begin = begin_servers,
	.succeed = take_over_list,
	.retire = hand_over_list,
	.stop = stop_servers,
	.close = close_servers,
};
