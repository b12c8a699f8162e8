/* backend.c - the role: the services that a backend offers, its store and member.
 *
 * The main thread is the listeners' loop; clients live on the loops of b->loops, the store's write side and the other
 * members are those of member/. A member listens from the start and tells clients that it is not the master until it
 * is. */
#include "backend.h"

#include <stdlib.h>

#include "alloc.h"
#include "archive.h"
#include "attachment_text.h"
#include "backend_assembly.h"
#include "backend_private.h"
#include "catch_up.h"
#include "config_advice.h"
#include "converter.h"
#include "domains.h"
#include "ending.h"
#include "forwarding_watch.h"
#include "holds.h"
#include "imap_session.h"
#include "indexer.h"
#include "lists.h"
#include "lmtp_session.h"
#include "log.h"
#include "mailbox_survey.h"
#include "mailbox_walk.h"
#include "managesieve_session.h"
#include "move_gate.h"
#include "move_record.h"
#include "move_reports.h"
#include "move_source.h"
#include "outbox.h"
#include "partition_search.h"
#include "peer_link.h"
#include "pop3_session.h"
#include "receiver.h"
#include "registry_survey.h"
#include "role.h"
#include "salvage_forward.h"
#include "scripts.h"
#include "server_addresses.h"
#include "store.h"
#include "store_erase.h"
#include "trace.h"
#include "user_jobs_run.h"
#include "user_remains_sweep.h"
#include "wind_down.h"

struct backend_process {
	struct backend backend; /* first, so that the role's argument points to both */
	struct backend_assembly assembly;
};

static const struct backend_wing *const no_wings[] = { NULL };
static const struct backend_wing *const *backend_wings = no_wings;

/* member_events: on the writer thread. */

static void prepare_serving(void *arg)
{
	move_source_inherit_freezes(((struct backend *)arg)->move_source);
}

static void on_serving(void *arg, bool may_serve)
{
	struct backend *b = arg;

	move_reports_set_serving(b->move_reports, may_serve);
	catch_up_set_serving(b->catch_up, may_serve);
	BACKEND_WINGS_EACH (wing, b, set_serving)
		wing->set_serving(b, may_serve);
	background_set_serving(may_serve);
	for (size_t i = 0; !may_serve && i < b->loops.count; i++)
		shard_notice(&b->shards[i], NOTICE_NOT_MASTER);
	if (may_serve)
		user_jobs_serve(b->user_jobs);
	else
		move_gate_refuse_waiting(b->move_gate);
}

static void on_changes(void *arg, size_t partition, const struct store_changes *changes)
{
	struct backend *b = arg;

	for (size_t i = 0; i < b->loops.count; i++)
		shard_changed(&b->shards[i], partition, changes);
	catch_up_note_commit(b->catch_up, partition, changes);
	mailbox_survey_note_commit(partition, changes);
	registry_survey_note_commit(changes);
	remains_sweep_note_commit(changes);
	background_note_commit(partition, changes);
	domains_changed(b->domains, partition, changes);
	outbox_changed(b->outbox, partition, changes);
	if (b->mail.indexers[partition] != NULL)
		indexer_changed(b->mail.indexers[partition], changes);
}

static void on_replaced(void *arg, size_t partition)
{
	struct backend *b = arg;

	catch_up_note_commit(b->catch_up, partition, NULL);
	mailbox_survey_note_commit(partition, NULL);
	registry_survey_note_commit(NULL);
	remains_sweep_note_commit(NULL);
	domains_replaced(b->domains);
	outbox_recount(b->outbox);
	if (b->mail.attachment_texts[partition] != NULL)
		attachment_texts_replaced(b->mail.attachment_texts[partition]);
	if (b->mail.indexers[partition] != NULL)
		indexer_replaced(b->mail.indexers[partition]);
}

static void on_user_job(void *arg, const struct user_job_line *job)
{
	struct backend *b = arg;

	user_jobs_told(b->user_jobs, job);
}

static void on_user_jobs(void *arg)
{
	struct backend *b = arg;

	move_record_note_jobs(b->move_record);
	user_jobs_all_told(b->user_jobs);
}

static void expect_user_jobs(void *arg)
{
	struct backend *b = arg;

	move_record_expect_jobs(b->move_record);
	catch_up_note_directory(b->catch_up);
	user_jobs_expect_list(b->user_jobs);
}

static void on_server(void *arg, struct bytes server, uint64_t epoch, struct bytes master)
{
	struct backend *b = arg;

	server_addresses_note_master(b->server_addresses, server, master);
	if (bytes_equal_nocase_str(server, b->server)) {
		move_record_note_term(b->move_record, epoch, master);
		user_jobs_serve(b->user_jobs);
	}
}

static void on_node(void *arg, const struct node_line *n)
{
	struct backend *b = arg;

	server_addresses_note_member(b->server_addresses, n);
}

static bool divert_salvage(void *arg, size_t partition, const struct salvage_item *item, bool is_forced,
                           enum salvage_outcome *outcome_r)
{
	struct backend *b = arg;

	/* Items do not pass the gate, and the member does not know yet which trees are moving. */
	if (move_record_is_unconfirmed(b->move_record)) {
		*outcome_r = SALVAGE_RETRY;
		return true;
	}
	return salvage_forward(b->salvage_forwards, partition, item, is_forced, outcome_r);
}

static bool may_report(void *arg)
{
	struct backend *b = arg;

	return catch_up_may_report(b->catch_up) && move_reports_are_complete(b->move_reports);
}

static bool is_held(void *arg, struct bytes name)
{
	return holds_mailbox(((struct backend *)arg)->holds, name);
}

static bool has_holds(void *arg)
{
	return !holds_are_empty(((struct backend *)arg)->holds);
}

static bool prepare_hand_over(void *arg)
{
	return job_queue_pause(((struct backend *)arg)->job_queue);
}

static const struct member_events member_events = {
	.on_serving = on_serving,
	.prepare_serving = prepare_serving,
	.on_changes = on_changes,
	.on_replaced = on_replaced,
	.clean_search_index = partition_search_clean,
	.on_user_job = on_user_job,
	.on_user_jobs = on_user_jobs,
	.expect_user_jobs = expect_user_jobs,
	.on_server = on_server,
	.on_node = on_node,
	.divert_salvage = divert_salvage,
	.may_report = may_report,
	.is_held = is_held,
	.has_holds = has_holds,
	.prepare_hand_over = prepare_hand_over,
};

/* Life. */

static bool open_partitions(struct backend *b, struct fault *why)
{
	const struct store_options options = {
		.map_size = config_number(b->cfg, "index_map_size"),
		.segment_size = config_is_set(b->cfg, "journal_segment_size")
		                        ? config_number(b->cfg, "journal_segment_size")
		                        : 0,
		.keywords_max = (unsigned)config_number(b->cfg, "imap_max_keywords"),
		.expunge_delay = bytes_equal_nocase_str(bytes_of(config_string(b->cfg, "expunge_mode")), "delayed")
		                         ? config_number(b->cfg, "expunge_delay")
		                         : 0,
	};

	b->max_keywords = options.keywords_max;
	if (!own_partitions_open(&b->own, b->cfg, &options, why) || !trace_start(b->cfg, b->own.at[0].dir, why))
		return false;
	for (size_t i = 0; i < b->stores->count; i++) {
		if (!partition_search_open(b, i, why))
			return false;
	}
	return true;
}

static bool start_member(struct backend *b, struct fault *why)
{
	const struct role *r = b->role;
	struct member_options options = {
		.config = b->cfg,
		.partitions = &b->own,
		.users = b->users,
		.tls_server = b->tls,
		.tls_client = r->tls_client,
		.at = role_services(r),
		.roster = r->roster,
		.events = &member_events,
		.arg = b,
		.witness = b->witness,
		.moves_users = true,
		.resumable_epoch = catch_up_knows_changes(b->catch_up) ? move_record_resumable_epoch(b->move_record)
		                                                       : 0,
	};

	if (options.at.at[SERVICE_IMAP][0] == '\0')
		(void)services_set(&options.at, SERVICE_IMAP, bytes_of(role_address(r, "imaps_listen")));
	atomic_store(&b->local_member, member_start(&options, why));
	return atomic_load(&b->local_member) != NULL;
}

static bool open_disk(void *arg, struct role *r, struct fault *why)
{
	struct backend *b = arg;

	b->role = r;
	b->users = r->users;
	b->login_service = r->login_service;
	b->mail.users = r->users;
	b->mail.names.groups = login_service_groups(b->login_service);
	login_service_know_mailboxes(b->login_service, &b->mail.names);
	b->tls = r->tls_server;
	b->scripts = scripts_new(b->cfg, why);
	return b->scripts != NULL && open_partitions(b, why);
}

static bool is_known_server(void *arg, const char *name)
{
	struct backend *b = arg;
	char address[SERVICE_ADDRESS_MAX + 1];

	return server_addresses_find(b->server_addresses, name, address);
}

static bool begin(void *arg, struct fault *why)
{
	struct backend_process *process = arg;
	struct backend *b = &process->backend;

	b->loops = b->role->loops;
	b->shards = must_calloc(b->loops.count, sizeof(*b->shards));
	b->shard_count = b->loops.count;
	for (size_t i = 0; i < b->shard_count; i++)
		shard_init(&b->shards[i], &b->mail, b->loops.at[i]);
	BACKEND_WINGS_EACH (wing, b, begin)
		wing->begin(b);
	b->move_gate = move_gate_new(b);
	b->lists = lists_new(b->cfg);
	b->move_source = move_source_new(b);
	b->move_reports = move_reports_new(b);
	b->salvage_forwards = salvage_forwards_new(b);
	b->server_addresses = server_addresses_new();
	login_service_know_servers(b->login_service, is_known_server, b);
	b->user_jobs = user_jobs_new(b);
	b->holds = holds_new();
	b->move_record = move_record_open(b);
	b->catch_up = catch_up_new(b);
	b->witness = witness_start(b->cfg);
	b->domains = domains_new(b);
	b->job_queue = job_queue_new(b);
	outbox_start(b);
	background_start(b, process->assembly.jobs);
	return start_member(b, why);
}

#define HANG_LEASES 10 /* as with the journal (flusher.c) */
#define SPIN_MS 60000  /* of processor time; no legal work keeps a loop from turning for so long */

/* A thread that serves clients waits for a disk that does not answer: for a message, or the index. Its clients have
 * another member take over, if one can. */
static void on_loop_hangs(void *arg)
{
	struct backend *b = arg;
	const struct local_member *d = atomic_load(&b->local_member);
	struct fault why;

	log_event(LOG_ERROR, "backend.loop.hangs");
	if (b->role->is_stopping || d == NULL || !member_has_successor(d))
		return;
	(void)fault_set(&why, FAULT_OPERATOR, "the disk has kept clients waiting for %llu s: another member takes over",
	                (unsigned long long)(config_number(b->cfg, "lease_ms") * HANG_LEASES / 1000));
	ending_begin(&why);
}

/* Frontends move no role for the few users who may need this pool. */
static void on_pool_hangs(void *arg, const char *name)
{
	struct backend *b = arg;
	const struct local_member *d = atomic_load(&b->local_member);
	struct fault why;

	log_event(LOG_ERROR, "backend.pool.hangs", LOG_STR("pool", name));
	if (b->role->is_stopping || d == NULL || !member_has_successor(d))
		return;
	(void)fault_set(&why, FAULT_OPERATOR, "the threads of %s do not run: another member takes over", name);
	ending_begin(&why);
}

/* A fault in the program, not in the disk. The abort names the command, so the next master does not get it. */
static bool on_loop_spins(void *arg)
{
	struct backend *b = arg;
	const struct local_member *d = atomic_load(&b->local_member);

	log_event(LOG_ERROR, "backend.loop.spins");
	return !b->role->is_stopping && d != NULL && member_has_successor(d);
}

static void on_loop_lags(void *arg)
{
	struct backend *b = arg;
	struct local_member *member = atomic_load(&b->local_member);

	if (member != NULL)
		member_note_lag(member);
}

static bool is_only_member(void *arg)
{
	const struct backend *b = arg;
	struct bytes second;

	return !config_word(b->cfg, "sync_peers", 1, &second);
}

static void started(void *arg)
{
	static const struct loop_watch_events watch_events = {
		.hangs = on_loop_hangs,
		.spins = on_loop_spins,
		.spin_ms = SPIN_MS,
		.lags = on_loop_lags,
		.pool_hangs = on_pool_hangs,
		.may_be_late = is_only_member,
	};
	struct backend *b = arg;
	const char *key = config_string(b->cfg, "imap_listen") != NULL ? "imap_listen" : "imaps_listen";

	b->watch = loop_watch_new(b->role->home, &b->loops, config_number(b->cfg, "lease_ms") * HANG_LEASES,
	                          &watch_events, b);
	config_advise(b->cfg, ADVICE_BACKEND);
	converter_advise(b->cfg);
	log_event(LOG_INFO, "backend.role.started", LOG_STR("server", b->server), LOG_STR("member", b->member),
	          LOG_STR("imap", role_address(b->role, key)), LOG_STR("lmtp", role_address(b->role, "lmtp_listen")),
	          LOG_STR("pop3", role_address(b->role, "pop3_listen")));
	peer_link_check_listener(b->cfg, config_string(b->cfg, key));
}

static void reloaded(void *arg, const struct fault *tls_why)
{
	struct backend *b = arg;

	if (tls_why != NULL)
		log_event(LOG_ERROR, "backend.tls.unreadable", LOG_FAULT(tls_why));
	backend_take_limits(b);
	scripts_reload(b);
	background_wake_now(&forwarding_watch);
	mailbox_walk_examine(0, STORE_CHANGE_SCRIPTS);
	log_event(LOG_INFO, "backend.role.reloaded");
}

static struct role_backup_state backup_state(void *arg, struct registry_txn *t)
{
	struct backend *b = arg;

	return (struct role_backup_state){ .is_master = backend_may_serve(b),
		                           .is_settled = catch_up_has_journaled_all(b->catch_up, t),
		                           .applied_change = catch_up_cursor(b->catch_up) };
}

static void stop(void *arg)
{
	struct backend *b = arg;

	if (b->role != NULL && b->role->has_started)
		log_event(LOG_INFO, "backend.role.stopping");
	atomic_store(&b->is_stopping, true);
	outbox_stop(b->outbox);
	BACKEND_WINGS_EACH (wing, b, stop)
		wing->stop(b);
	if (b->watch != NULL)
		loop_watch_stop(b->watch);
	if (b->user_jobs != NULL)
		user_jobs_stop(b->user_jobs);
	if (b->catch_up != NULL)
		catch_up_stop(b->catch_up);
	for (size_t i = 0; i < b->shard_count; i++)
		shard_notice(&b->shards[i], NOTICE_STOPPING);
}

static void end(void *arg)
{
	struct backend *b = arg;
	struct local_member *local_member = atomic_load(&b->local_member);

	(void)pthread_rwlock_wrlock(&b->member_lock);
	atomic_store(&b->local_member, NULL);
	(void)pthread_rwlock_unlock(&b->member_lock);
	member_stop(&local_member);
	witness_stop(&b->witness);
	if (b->move_gate != NULL)
		move_gate_refuse_waiting(b->move_gate);
}

/* False with WHY: a store has failed. */
static bool close_disk(void *arg, struct fault *why)
{
	struct backend *b = arg;
	bool is_well = true;

	background_end();
	loop_watch_free(&b->watch);
	user_jobs_free(&b->user_jobs);
	catch_up_free(&b->catch_up);
	holds_free(&b->holds);
	server_addresses_free(&b->server_addresses);
	job_queue_free(&b->job_queue);
	outbox_free(&b->outbox);
	BACKEND_WINGS_EACH (wing, b, close)
		wing->close(b);
	lists_free(&b->lists);
	domains_free(&b->domains);
	move_record_close(&b->move_record);
	move_reports_free(&b->move_reports);
	move_source_free(&b->move_source);
	salvage_forwards_free(&b->salvage_forwards);
	move_gate_free(&b->move_gate);
	for (size_t i = 0; i < b->shard_count; i++)
		shard_fini(&b->shards[i]);
	free(b->shards);
	for (size_t i = 0; i < b->stores->count; i++) {
		const struct store *s = b->stores->stores[i];

		if (s != NULL && store_is_failed(s)) {
			is_well = false;
			if (why != NULL)
				store_failure(s, why);
		}
		partition_search_close(b, i);
	}
	own_partitions_close(&b->own);
	return is_well;
}

static const struct role_service services[] = {
	{ .key = "imap_listen", .accept = imap_session_accept, IMAP_SERVICE },
	{ .key = "imaps_listen", .is_tls = true, .accept = imap_session_accept, IMAP_SERVICE },
	{ .key = "lmtp_listen", .accept = lmtp_session_accept, LMTP_SERVICE },
	{ .key = "lmtpsocket", .is_local = true, .accept = lmtp_session_accept, LMTP_SERVICE },
	{ .key = "pop3_listen", .accept = pop3_session_accept, POP3_SERVICE },
	{ .key = "pop3s_listen", .is_tls = true, .accept = pop3_session_accept, POP3_SERVICE },
	{ .key = "sieve_listen", .accept = managesieve_session_accept, MANAGESIEVE_SERVICE },
	{ .key = "csync_listen", .accept = csync_session_accept, .too_many = "BYE too many connections\r\n" },
	{ .key = NULL },
};

static const struct role_class backend_class = {
	.kind = ROSTER_MEMBER,
	.name = "backend",
	.noun = "a backend",
	.needed_keys = "servername member users_file mupdate_server",
	.services = services,
	.has_loops = true,
	.serves_people = true,
	.admin = { .role = backend_role_name, .status_json = backend_status_json, .metrics = backend_metrics },
	.conditions = backend_conditions,
	.check_host = own_partitions_check,
	.open = open_disk,
	.begin = begin,
	.started = started,
	.reloaded = reloaded,
	.backup_state = backup_state,
	.wind_down = wind_down_step,
	.stop = stop,
	.end = end,
	.close = close_disk,
};

void backend_set_wings(const struct backend_wing *const *wings)
{
	backend_wings = wings;
}

int backend_witness(int argc, char **argv)
{
	return witness_main(argc, argv);
}

void backend_examine(const struct config *config, struct fault_list *to)
{
	struct backend_assembly a;

	backend_assemble(&a, &backend_class, backend_wings);
	role_examine(&a.class, config, to);
}

void backend_examine_host(const struct config *config, struct fault_list *to)
{
	struct backend_assembly a;
	struct fault why;

	backend_assemble(&a, &backend_class, backend_wings);
	role_examine_host(&a.class, config, to);
	if (!lists_check_searches(config, &why))
		fault_list_add(to, &why);
	if (!converter_check_host(config, &why))
		fault_list_add(to, &why);
}

bool backend_run(const struct config *config, struct fault *why)
{
	struct backend_process *process = must_calloc(1, sizeof(*process));
	struct backend *b = &process->backend;
	bool ok;

	backend_assemble(&process->assembly, &backend_class, backend_wings);
	b->cfg = config;
	b->wings = backend_wings;
	b->call_tables = process->assembly.calls;
	b->server = config_string(config, "servername");
	b->member = config_string(config, "member");
	b->stores = &b->own.set;
	mail_server_init(&b->mail, config, b->stores, &backend_driver);
	backend_take_limits(b);
	recent_init(&b->recent);
	(void)pthread_rwlock_init(&b->member_lock, NULL);
	ok = role_run(&process->assembly.class, process, config, why);
	scripts_free(&b->scripts);
	recent_fini(&b->recent);
	mail_server_fini(&b->mail);
	(void)pthread_rwlock_destroy(&b->member_lock);
	backend_free_limits(b);
	free(process);
	return ok;
}
