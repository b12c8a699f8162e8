/* lesson_port.c - passes lessons to Rspamd's controller.
 *
 * Members have no account at frontends, so the frontend publishes a token in the registry, which only the cluster can
 * read. That record also shows masters which frontends to wait for.
 *
 * A host in maintenance loses its token, so no lessons wait for it. Its next token makes its filter count as new, and
 * the masters then send what it has missed. */
#include "lesson_port.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <string.h>

#include "account.h"
#include "clock.h"
#include "file.h"
#include "map.h"
#include "registry.h"
#include "registry_requests.h"
#include "role.h"
#include "rspamd_client.h"
#include "runner.h"

/* An earlier mupdate server refuses the record, together with all updates that share its request. */
#define FILTER_RECORD_LEVEL 8
#define RECENT_LESSONS 4096
#define WITHDRAWAL_PAUSE_MS 60000
#define MAX_PROGRAM_LIST_BYTES 65536

static struct {
	atomic_uint_fast64_t next_withdrawal_ms;
	atomic_bool can_learn; /* true until it is known, so that masters keep their lessons */
	pthread_mutex_t lock;  /* guards all below */
	char token[ACCOUNT_ID_LENGTH + 1];
	struct recent_lesson {
		uint64_t hash, order;
		bool is_spam;
	} recent[RECENT_LESSONS];
} lesson_port = { .can_learn = true, .lock = PTHREAD_MUTEX_INITIALIZER };

/* Returns whether the frontend OWN is on such a host. */
static bool withdraw_tokens_for_maintenance(struct registry_txn *t, const char *own)
{
	const json_t *hosts = json_object_get(registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_HOSTS_RECORD)), "hosts"),
		     *host;
	bool is_own = false;
	size_t i;

	json_array_foreach (hosts, i, host) {
		const char *name = json_get_text(host, "frontend");

		if (!json_get_flag(host, "maintenance"))
			continue;
		is_own = is_own || strcmp(name, own) == 0;
		if (json_object_get(registry_get(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)), name) != NULL)
			registry_set_text(registry_edit(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)), name,
			                  BYTES_NONE);
	}
	return is_own;
}

/* If the commit fails, no master learns of the token, so it does no harm to accept it. */
static bool publish_lesson_token(void *arg, struct registry_txn *t, struct fault *why)
{
	const char *name = config_string(lesson_token_job.config, "member"), *stored;
	char token[ACCOUNT_ID_LENGTH + 1];

	(void)arg;
	(void)why;
	if (!accounts_are_kept(t) || withdraw_tokens_for_maintenance(t, name))
		return true;
	stored = json_get_text(registry_get(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)), name);
	if (strlen(stored) == ACCOUNT_ID_LENGTH) {
		memcpy(token, stored, sizeof(token));
	} else {
		account_new_id(token);
		registry_set_text(registry_edit(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)), name,
		                  bytes_of(token));
	}
	(void)pthread_mutex_lock(&lesson_port.lock);
	memcpy(lesson_port.token, token, sizeof(token));
	(void)pthread_mutex_unlock(&lesson_port.lock);
	return true;
}

static bool publish_filter_state(void *arg, struct registry_txn *t, struct fault *why)
{
	(void)arg;
	(void)why;
	filter_state_write(t, config_string(lesson_token_job.config, "member"));
	return true;
}

static bool withdraw_lesson_token(void *arg, struct registry_txn *t, struct fault *why)
{
	const char *name = config_string(lesson_token_job.config, "member");

	(void)arg;
	(void)why;
	if (json_object_get(registry_get(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)), name) != NULL)
		registry_set_text(registry_edit(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)), name, BYTES_NONE);
	return true;
}

/* Without the pause, this process and a predecessor of an earlier release could undo each other's updates. */
static void end_token_withdrawal(void *arg, const struct fault *why)
{
	if (why == NULL)
		lesson_port.next_withdrawal_ms = clock_mono_ms() + WITHDRAWAL_PAUSE_MS;
}

static void check_lesson_token(struct runner_job *job)
{
	if (role_is_draining(job->arg))
		return;
	if (lesson_port.can_learn && filter_state_is_known() && registry_requests_level() >= FILTER_RECORD_LEVEL)
		runner_update(job, publish_filter_state, NULL, NULL);
	if (lesson_port.can_learn)
		runner_update(job, publish_lesson_token, NULL, NULL);
	else if (clock_mono_ms() >= lesson_port.next_withdrawal_ms)
		runner_update(job, withdraw_lesson_token, end_token_withdrawal, NULL);
	else
		runner_wake(job, WITHDRAWAL_PAUSE_MS);
}

static bool list_has_program(const struct buffer *list, const char *line_start)
{
	return bytes_search(buffer_bytes(list), bytes_of(line_start)) < list->n;
}

/* Setup writes spam_filter_socket for every host, and lists the programs that are installed there. */
static bool host_can_learn(const struct config *config)
{
	const char *path = config_string(config, "mail_programs_file");
	struct buffer list = { 0 };
	bool can_learn;
	int error;

	if (config_string(config, "spam_filter_socket") == NULL)
		return false;
	if (path == NULL)
		return true;
	buffer_add_u8(&list, '\n');
	if (file_read_all(path, MAX_PROGRAM_LIST_BYTES, &list, &error, NULL))
		can_learn = list_has_program(&list, "\nrspamd ") && list_has_program(&list, "\nredis ");
	else
		can_learn = error != ENOENT;
	buffer_fini(&list);
	return can_learn;
}

static void examine_spam_filter(struct runner_job *job)
{
	lesson_port.can_learn = host_can_learn(job->config);
	lesson_port.next_withdrawal_ms = 0;
	runner_wake_now(job);
}

struct runner_job lesson_token_job = {
	.name = "lesson-token",
	.processes = RUNS_IN_FRONTEND,
	.run = check_lesson_token,
	.start = examine_spam_filter,
	.reload = examine_spam_filter,
	.on_records = { SITE_RECORDS SITE_ID_RECORD, SITE_RECORDS LESSON_TOKENS_RECORD, SITE_RECORDS SITE_HOSTS_RECORD,
	                FILTER_RECORDS },
};

bool lesson_port_is_token(struct bytes given)
{
	bool is_right;

	(void)pthread_mutex_lock(&lesson_port.lock);
	is_right = given.n == ACCOUNT_ID_LENGTH && lesson_port.token[0] != '\0' &&
	           CRYPTO_memcmp(given.p, lesson_port.token, given.n) == 0;
	(void)pthread_mutex_unlock(&lesson_port.lock);
	return is_right;
}

bool lesson_port_can_learn(void)
{
	return lesson_port.can_learn;
}

/* After an outage, lessons are retried in any order. The user's last decision about a message has to win. */
static bool is_lesson_superseded(const struct lesson *lesson, struct bytes message)
{
	const uint64_t hash = map_hash(message);
	struct recent_lesson *recent = &lesson_port.recent[hash % RECENT_LESSONS];
	bool is_superseded;

	(void)pthread_mutex_lock(&lesson_port.lock);
	if (recent->hash != hash || recent->order <= lesson->order)
		*recent = (struct recent_lesson){ hash, lesson->order, lesson->is_spam };
	is_superseded = recent->is_spam != lesson->is_spam;
	(void)pthread_mutex_unlock(&lesson_port.lock);
	return is_superseded;
}

bool lesson_port_check_filter(const struct config *config, const struct filter_training *training,
                              atomic_bool *is_cancelled, struct fault *why)
{
	char token[sizeof(lesson_port.token)];
	bool has_changed, ok;

	(void)pthread_mutex_lock(&lesson_port.lock);
	memcpy(token, lesson_port.token, sizeof(token));
	(void)pthread_mutex_unlock(&lesson_port.lock);
	if (!lesson_port.can_learn || token[0] == '\0')
		return fault_set(why, FAULT_TRANSIENT, "the filter is not announced");
	ok = filter_state_refresh(config, bytes_of(token), training, is_cancelled, &has_changed, why);
	if (has_changed)
		runner_wake_now(&lesson_token_job);
	return ok;
}

bool lesson_port_teach(const struct config *config, const struct lesson *lesson, struct bytes message,
                       atomic_bool *is_cancelled, struct fault *why)
{
	/* An empty filter must be noticed before lessons make it look trained. One without Roost's rule learns too. */
	(void)lesson_port_check_filter(config, NULL, is_cancelled, why);
	return is_lesson_superseded(lesson, message) ||
	       rspamd_learn(config_string(config, "spam_filter_socket"), lesson->is_spam, message,
	                    LESSON_TIMEOUT_MS / 2, is_cancelled, why);
}
