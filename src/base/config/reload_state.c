/* reload_state.c - one text for each subject, under a lock. */
#include "reload_state.h"

#include <pthread.h>
#include <stdio.h>

#include "fault.h"
#include "json.h"

static pthread_mutex_t reload_lock = PTHREAD_MUTEX_INITIALIZER;
static char refused_files[RELOAD_SUBJECT_COUNT][FAULT_WHAT_MAX];

void reload_state_set(enum reload_subject subject, const char *refused)
{
	(void)pthread_mutex_lock(&reload_lock);
	(void)snprintf(refused_files[subject], sizeof(refused_files[subject]), "%s", refused != NULL ? refused : "");
	(void)pthread_mutex_unlock(&reload_lock);
}

bool reload_state_is_refused(enum reload_subject subject)
{
	bool is_refused;

	(void)pthread_mutex_lock(&reload_lock);
	is_refused = refused_files[subject][0] != '\0';
	(void)pthread_mutex_unlock(&reload_lock);
	return is_refused;
}

void reload_state_json(struct buffer *to)
{
	static const char *const names[RELOAD_SUBJECT_COUNT] = {
		[RELOAD_CONFIGURATION] = "configuration",
		[RELOAD_CERTIFICATE] = "certificate",
		[RELOAD_PUBLIC_CERTIFICATES] = "tls_public_dir",
		[RELOAD_USERS] = "users_file",
		[RELOAD_GROUPS] = "groups_file",
		[RELOAD_TOKEN_KEYS] = "oauth_jwks_file",
		[RELOAD_SIEVE_SCRIPTS] = "scripts",
	};

	json_key(to, "refused_reloads");
	buffer_add_u8(to, '{');
	(void)pthread_mutex_lock(&reload_lock);
	for (size_t i = 0; i < RELOAD_SUBJECT_COUNT; i++) {
		if (refused_files[i][0] != '\0')
			json_key_string(to, names[i], bytes_of(refused_files[i]));
	}
	(void)pthread_mutex_unlock(&reload_lock);
	buffer_add_u8(to, '}');
}
