/* lesson_port.c - passes lessons to Rspamd's controller.
 *
 * Members have no account at frontends, so the frontend publishes a token in the registry, which only the cluster can
 * read. That record also shows masters which frontends to wait for. */
#include "lesson_port.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "account.h"
#include "http_client.h"
#include "http_head.h"
#include "map.h"
#include "registry.h"

#define RECENT_LESSONS 4096

static struct {
	const struct config *config;
	pthread_mutex_t lock; /* guards all below */
	char token[ACCOUNT_ID_LENGTH + 1];
	struct recent_lesson {
		uint64_t hash, order;
	} recent[RECENT_LESSONS];
} lesson_port = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* If the commit fails, no master learns of the token, so it does no harm to accept it. */
static bool publish_lesson_token(void *arg, struct registry_txn *t, struct fault *why)
{
	const char *name = config_string(lesson_port.config, "member"), *stored;
	char token[ACCOUNT_ID_LENGTH + 1];

	(void)arg;
	(void)why;
	if (!accounts_are_kept(t))
		return true;
	stored = registry_text(registry_get(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)), name);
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

static void check_lesson_token(void *arg, struct bytes name)
{
	(void)arg;
	if (name.n == 0 || bytes_equal_str(name, "id") || bytes_equal_str(name, LESSON_TOKENS_RECORD))
		registry_update(publish_lesson_token, NULL, NULL);
}

void lesson_port_start(const struct config *config)
{
	lesson_port.config = config;
	if (config_string(config, "spam_filter_socket") != NULL)
		registry_watch(SITE_RECORDS, check_lesson_token, NULL);
}

static bool is_lesson_token(struct bytes given)
{
	bool is_right;

	(void)pthread_mutex_lock(&lesson_port.lock);
	is_right = given.n == ACCOUNT_ID_LENGTH && lesson_port.token[0] != '\0' &&
	           CRYPTO_memcmp(given.p, lesson_port.token, given.n) == 0;
	(void)pthread_mutex_unlock(&lesson_port.lock);
	return is_right;
}

/* Setup writes the key also for a host without Rspamd, but creates the socket's directory only for Rspamd. */
static bool host_has_filter(const struct config *config)
{
	const struct bytes path = bytes_of(config_string(config, "spam_filter_socket"));
	char *directory = bytes_to_str(bytes_sub(path, 0, bytes_rfind(path, '/') + 1));
	const bool has_filter = path.n > 0 && (access(directory, F_OK) == 0 || errno != ENOENT);

	free(directory);
	return has_filter;
}

const char *lesson_port_admit(const struct config *config, struct bytes head, struct lesson *lesson_r)
{
	const struct bytes kind = http_head_field(head, "Roost-Lesson");

	if (!host_has_filter(config))
		return "404 Not Found";
	if (!is_lesson_token(http_head_field(head, "Roost-Token")))
		return "403 Forbidden";
	lesson_r->is_spam = bytes_equal_str(kind, "spam");
	if ((!lesson_r->is_spam && !bytes_equal_str(kind, "ham")) ||
	    !bytes_to_u64(http_head_field(head, "Roost-Order"), UINT64_MAX, &lesson_r->order))
		return "400 Bad Request";
	return NULL;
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

static bool is_lesson_cancelled(void *is_cancelled)
{
	return *(atomic_bool *)is_cancelled;
}

/* 204: the message has too few words. 208: it is known already. 400: it cannot be parsed. */
bool lesson_port_teach(const struct config *config, const struct lesson *lesson, struct bytes message,
                       atomic_bool *is_cancelled, struct fault *why)
{
	const struct http_request request = {
		.url = lesson->is_spam ? "http://localhost/learnspam" : "http://localhost/learnham",
		.unix_socket = config_string(config, "spam_filter_socket"),
		.headers = { "Content-Type: message/rfc822", "Learn-Type: bulk" },
		.is_post = true,
		.body = message,
		.timeout_ms = LESSON_TIMEOUT_MS / 2,
		.is_cancelled = is_lesson_cancelled,
		.arg = is_cancelled,
	};
	struct http_response r;
	bool ok;

	if (is_lesson_superseded(lesson, message))
		return true;
	if (!http_client_send(NULL, &request, &r))
		ok = fault_set(why, FAULT_TRANSIENT, "Rspamd does not answer at %s: %s", request.unix_socket, r.error);
	else
		ok = r.status / 100 == 2 || r.status == 400 ||
		     fault_set(why, FAULT_TRANSIENT, "Rspamd answers with the status %ld, as it does without Redis",
		               r.status);
	http_response_fini(&r);
	return ok;
}
