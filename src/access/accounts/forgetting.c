/* forgetting.c - a member answers by its own settings and its own clock. A frontend only shows that it is current. */
#include "forgetting.h"

#include "account.h"
#include "backup_directory.h"
#include "backup_round.h"
#include "time_trust.h"

#define ROUND BYTES_LIT("round")
#define US_PER_S 1000000

void forgetting_lower_limit(struct forgetting_limit *l, uint64_t version, const char *reason)
{
	if (version < l->version)
		*l = (struct forgetting_limit){ version, reason };
}

uint64_t forgetting_cutoff(uint64_t age_s)
{
	const int64_t cutoff = time_trust_cutoff(age_s > 0 ? (int64_t)age_s : 1);

	return cutoff > 0 ? (uint64_t)cutoff * US_PER_S : 0;
}

const char *forgetting_round(struct registry_txn *t)
{
	return json_get_text(registry_get(t, FORGETTING_RECORDS, ROUND), "id");
}

uint64_t forgetting_proposal(struct registry_txn *t)
{
	return json_get_number(registry_peek(t, FORGETTING_RECORDS, ROUND), "proposal");
}

void forgetting_begin_round(struct registry_txn *t, uint64_t proposal)
{
	json_t *round = registry_edit(t, FORGETTING_RECORDS, ROUND);
	char id[ACCOUNT_ID_LENGTH + 1];

	account_new_id(id);
	registry_set_text(round, "id", bytes_of(id));
	if (proposal > forgetting_proposal(t))
		registry_set_number(round, "proposal", proposal);
}

/* Only a successful run removes older backups. LAST_S is the time of the latest, or 0. */
static void respect_backup(struct forgetting_limit *l, const struct config *config, uint64_t last_s, const char *reason)
{
	const uint64_t keep_s = config_number(config, "backup_keep_s");

	if (last_s != 0)
		forgetting_lower_limit(l, last_s > keep_s ? (last_s - keep_s) * US_PER_S : 0, reason);
}

static void respect_member(struct forgetting_limit *l, struct registry_txn *t, const struct config *config,
                           struct bytes server)
{
	const json_t *directories = json_object_get(registry_peek(t, BACKUP_DIRECTORY_RECORDS, server), "list");
	const uint64_t mail_s = config_number(config, "expunge_delay") + config_number(config, "erase_within");

	forgetting_lower_limit(l, forgetting_cutoff(mail_s),
	                       time_is_trusted() ? "keeps deleted mail for expunge_delay and erase_within"
	                                         : "does not trust its clock");
	if (config_string(config, "backup_url") != NULL)
		respect_backup(l, config, json_get_number(registry_peek(t, BACKUP_RUN_RECORDS, server), "success"),
		               "has backups at backup_url");
	for (size_t i = 0; i < json_array_size(directories); i++)
		respect_backup(l, config, json_get_number(json_array_get(directories, i), "time"),
		               "has backups in a directory");
}

void forgetting_answer(struct registry_txn *t, const struct config *config, struct bytes daemon, bool is_master)
{
	const struct bytes server = bytes_sub(daemon, 0, bytes_find(daemon, '/'));
	struct forgetting_limit limit = { forgetting_proposal(t), "" };
	json_t *answer = registry_edit(t, FORGETTING_ANSWER_RECORDS, daemon);

	if (server.n > 0)
		respect_member(&limit, t, config, server);
	registry_set_text(answer, "round", bytes_of(forgetting_round(t)));
	registry_set_number(answer, "limit", limit.version);
	registry_set_text(answer, "reason", bytes_of(limit.reason));
	registry_set_flag(answer, "master", is_master);
}
