/* program_checks.c - lists this host's programs for the frontend, and waits until it has proved the mail path. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "clock.h"
#include "file.h"
#include "health.h"
#include "http_get.h"
#include "program_settings.h"
#include "site_programs.h"

#define PATH_ASK_MS 3000

static const struct {
	const char *setting; /* that adds the port, unless the operator has removed it */
	const char *check;
} postfix_checks[] = {
	{ "", "smtp 127.0.0.1:25 postfix" },
	{ "\nsubmission/inet", "submission 127.0.0.1:587 postfix" },
	{ "\nsubmissions/inet", "submissions 127.0.0.1:465 postfix" },
	{ "=$submission_policy", "policy 127.0.0.1:2529 roost-frontend" },
	{ "\n" SETUP_SIEVE_SMTP "/inet", "site-smtp " SETUP_SIEVE_SMTP " postfix" },
};

bool programs_list(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	const char *text =
		"# What `roost setup` has started on this host, for the frontend's checks. Each run replaces this file.\n";
	struct bytes settings;

	if (setup_folder_find(f, SETUP_POSTFIX_FILE) == NULL)
		return true;
	if (!setup_read(s, INSTALLED_DIR "/" SETUP_POSTFIX_FILE, &settings, why))
		return false;
	for (size_t i = 0; i < sizeof(postfix_checks) / sizeof(postfix_checks[0]); i++) {
		if (bytes_search(settings, bytes_of(postfix_checks[i].setting)) < settings.n)
			text = arena_printf(&s->arena, "%s%s\n", text, postfix_checks[i].check);
	}
	for (const struct site_program *p = site_programs; p->name != NULL; p++) {
		if (p->check != NULL && setup_folder_find(f, p->files[0].name) != NULL)
			text = arena_printf(&s->arena, "%s%s %s\n", text, p->check, program_local_name(s, p->unit));
	}
	if (setup_folder_find(f, "unbound.settings") != NULL)
		text = arena_printf(&s->arena, "%sdns 127.0.0.1:53 unbound\n", text);
	return file_replace(SETUP_PROGRAM_LIST, bytes_of(text), 0644, why);
}

struct path_wait {
	const char *address; /* of the frontend's status */
	int64_t list_changed_us;
	bool has_other_hosts;    /* whose servers may not run yet */
	const char *undelivered; /* those of them that have not confirmed a probe */
};

/* While servers wait for other hosts, the cluster may have no keys either, so more cannot be proved.
 * DNS is left to the status, so that a host can be set up before it reaches the Internet. */
static bool are_parts_proved(struct setup *s, struct path_wait *w, const json_t *parts, struct fault *why)
{
	const json_t *part, *open = NULL;
	size_t i;

	w->undelivered = "";
	json_array_foreach (parts, i, part) {
		if (strcmp(json_get_text(part, "state"), "passed") == 0 ||
		    strcmp(json_get_text(part, "name"), "dns") == 0)
			continue;
		if (w->has_other_hosts && json_get_text(part, "server")[0] != '\0')
			w->undelivered = arena_printf(&s->arena, "%s %s", w->undelivered,
			                              json_get_text(part, "server"));
		else if (open == NULL || (json_get_flag(part, "failing") && !json_get_flag(open, "failing")))
			open = part;
	}
	return open == NULL || w->undelivered[0] != '\0' ||
	       fault_set(why, FAULT_OPERATOR, "%s: %s", json_get_text(open, "title"), json_get_text(open, "why"));
}

static bool is_path_proved(struct setup *s, struct path_wait *w, struct fault *why)
{
	json_t *status = http_get_status_page(w->address, PATH_ASK_MS);
	const json_t *path = json_object_get(status, "mail_path");
	const bool ok = json_integer_value(json_object_get(path, "list_changed_us")) == w->list_changed_us
	                        ? are_parts_proved(s, w, json_object_get(path, "parts"), why)
	                        : fault_set(why, FAULT_OPERATOR, "the frontend has not checked it");

	json_decref(status);
	return ok;
}

/* The frontend reports the time of the list that a check has used, which shows that the check began after this. */
static bool request_path_check(struct setup *s, const char *list, struct path_wait *w, struct fault *why)
{
	struct stat st;

	if (utimensat(AT_FDCWD, list, NULL, 0) != 0 || stat(list, &st) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s", list);
	w->list_changed_us = st.st_mtim.tv_sec * 1000000 + st.st_mtim.tv_nsec / 1000;
	return setup_run(s, SETUP_ARGS("systemctl", "reload", "roost-frontend"), NULL, why) != NULL;
}

static bool await_path_proof(struct setup *s, const struct config *frontend, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;
	struct bytes second_host;
	struct path_wait w = { .address = setup_status_address(s, frontend),
		               .has_other_hosts = config_word(frontend, "admin_networks", 1, &second_host) };

	if (w.address == NULL || !setup_exists(config_string(frontend, "mail_programs_file")) ||
	    (w.has_other_hosts && http_get(w.address, "/readyz", PATH_ASK_MS) != 200))
		return true;
	if (!request_path_check(s, config_string(frontend, "mail_programs_file"), &w, why))
		return false;
	while (!is_path_proved(s, &w, why)) {
		if (!program_settings_check_log(s, why))
			return false;
		if (!setup_pause_until(end))
			return fault_context(
				why, "everything is installed, but mail does not pass yet (see `roost status`)");
	}
	if (w.undelivered[0] == '\0')
		(void)printf("mail path: a probe has passed through Postfix to each server\n");
	else
		(void)printf("mail path: a probe has passed through Postfix, and waits for the servers%s\n",
		             w.undelivered);
	return true;
}

bool programs_prove(struct setup *s, struct fault *why)
{
	struct config *frontend = config_read(INSTALLED_DIR "/frontend.conf", &(struct fault){ 0 });
	const bool ok = frontend == NULL || !config_is_set(frontend, "mail_programs_file") ||
	                await_path_proof(s, frontend, why);

	config_free(&frontend);
	return ok;
}
