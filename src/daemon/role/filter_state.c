/* filter_state.c - keeps the filter's last report on its training. rspamd-state.lua is the other side. */
#include "filter_state.h"

#include <inttypes.h>
#include <pthread.h>
#include <xxhash.h>

#include "registry.h"
#include "rspamd_client.h"

#define MAX_FILTER_WORD 255

static struct {
	pthread_mutex_t request_lock; /* held during a request, so that an older answer cannot replace a newer one */
	pthread_mutex_t lock;         /* guards what follows */
	struct buffer answer;         /* "ID new|kept SERVER..." */
	bool applies_rules;
} filter_state = { .request_lock = PTHREAD_MUTEX_INITIALIZER, .lock = PTHREAD_MUTEX_INITIALIZER };

bool filter_state_is_word(struct bytes text)
{
	for (size_t i = 0; i < text.n; i++) {
		if (!ascii_is_alnum(text.p[i]) && text.p[i] != '.' && text.p[i] != '-' && text.p[i] != '_')
			return false;
	}
	return text.n > 0 && text.n <= MAX_FILTER_WORD;
}

/* Returns whether it differs from the last one. */
static bool keep_filter_answer(struct bytes answer, bool applies_rules)
{
	bool differs;

	(void)pthread_mutex_lock(&filter_state.lock);
	differs = !bytes_equal(answer, buffer_bytes(&filter_state.answer)) ||
	          applies_rules != filter_state.applies_rules;
	filter_state.applies_rules = applies_rules;
	buffer_clear(&filter_state.answer);
	buffer_add(&filter_state.answer, answer);
	(void)pthread_mutex_unlock(&filter_state.lock);
	return differs;
}

bool filter_state_refresh(const struct config *config, struct bytes token, const struct filter_training *training,
                          atomic_bool *is_cancelled, bool *has_changed_r, struct fault *why)
{
	struct buffer query = { 0 }, answer = { 0 };
	struct bytes words;
	bool ok, applies_rules;

	buffer_addf(&query, "token=%016" PRIx64, (uint64_t)XXH3_64bits(token.p, token.n));
	if (training != NULL && training->is_complete)
		buffer_addf(&query, "&id=%.*s&server=%.*s", BYTES_FMT(training->filter_id),
		            BYTES_FMT(training->server));
	(void)pthread_mutex_lock(&filter_state.request_lock);
	ok = rspamd_ask_state(config_string(config, "spam_filter_socket"), buffer_bytes(&query), is_cancelled, &answer,
	                      &applies_rules, why);
	words = buffer_bytes(&answer);
	*has_changed_r = ok && keep_filter_answer(words, applies_rules);
	(void)pthread_mutex_unlock(&filter_state.request_lock);
	if (ok && training != NULL && !bytes_equal(bytes_cut(&words, ' '), training->filter_id))
		ok = fault_set(why, FAULT_TRANSIENT, "Redis was restarted or emptied, so the training begins again");
	buffer_fini(&query);
	buffer_fini(&answer);
	return ok;
}

bool filter_state_is_known(void)
{
	bool is_known;

	(void)pthread_mutex_lock(&filter_state.lock);
	is_known = filter_state.answer.n > 0;
	(void)pthread_mutex_unlock(&filter_state.lock);
	return is_known;
}

void filter_state_write(struct registry_txn *t, const char *frontend)
{
	json_t *record = registry_edit(t, FILTER_RECORDS, bytes_of(frontend));
	struct bytes words;

	(void)pthread_mutex_lock(&filter_state.lock);
	words = buffer_bytes(&filter_state.answer);
	registry_set_text(record, "id", bytes_cut(&words, ' '));
	registry_set_flag(record, "kept", bytes_equal_str(bytes_cut(&words, ' '), "kept"));
	registry_set_text(record, "trained_by", words);
	registry_set_flag(record, "applies_rules", filter_state.applies_rules);
	(void)pthread_mutex_unlock(&filter_state.lock);
}
