/* lesson_port.c - passes lessons to Rspamd's controller.
 *
 * Members have no account at frontends, so the frontend publishes a token in the registry, which only the cluster can
 * read. That record also shows masters which frontends to wait for. */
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
#include "role.h"
#include "rspamd_client.h"
#include "runner.h"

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
	} recent[RECENT_LESSONS];
} lesson_port = { .can_learn = true, .lock = PTHREAD_MUTEX_INITIALIZER };

/* If the commit fails, no master learns of the token, so it does no harm to accept it. */
static bool publish_lesson_token(void *arg, struct registry_txn *t, struct fault *why)
{
	const char *name = config_string(lesson_token_job.config, "member"), *stored;
	char token[ACCOUNT_ID_LENGTH + 1];

	(void)arg;
	(void)why;
	if (!accounts_are_kept(t))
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
	.on_records = { SITE_RECORDS SITE_ID_RECORD, SITE_RECORDS LESSON_TOKENS_RECORD },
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
	is_superseded = recent->hash == hash && recent->order > lesson->order;
	if (!is_superseded)
		*recent = (struct recent_lesson){ hash, lesson->order };
	(void)pthread_mutex_unlock(&lesson_port.lock);
	return is_superseded;
}

bool lesson_port_teach(const struct config *config, const struct lesson *lesson, struct bytes message,
                       atomic_bool *is_cancelled, struct fault *why)
{
	return is_lesson_superseded(lesson, message) ||
	       rspamd_learn(config_string(config, "spam_filter_socket"), lesson->is_spam, message,
	                    LESSON_TIMEOUT_MS / 2, is_cancelled, why);
}
