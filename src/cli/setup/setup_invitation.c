/* setup_invitation.c - a host's folder as one stream of text, for `roost setup invite | ssh ... roost setup join`.
 *
 * The first line is "roost-invitation 1 HOST". Each further line has the name of a file and its content in base64, and
 * the last one is "end". The stream is not encrypted: the channel protects it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base64.h"
#include "file.h"
#include "local_edits.h"
#include "partition_files.h"
#include "setup_apply.h"
#include "site_hosts.h"
#include "site_merge.h"
#include "site_programs.h"

#define INVITATION_START "roost-invitation 1 "
/* An earlier release would serve without the site's settings. It takes this for a part of the host's name, and refuses.
 */
#define INVITATION_WITH_SETTINGS " with Roost 0.6.0 or later"
#define INVITATION_END "\nend\n"
#define INVITATION_MAX (64u << 20)
#define INVITATION_DIR INSTALLED_DIR "/.setup/invitation"

static bool add_setup_copy(struct setup *s, struct setup_folder *f, struct fault *why)
{
	struct bytes copy;

	return s->domain == NULL || !s->starts_hosts ||
	       (site_copy_pack(s, &copy, why) && setup_folder_add(f, SITE_COPY_FILE, copy, why));
}

static bool has_shared_settings(const struct setup *s)
{
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (!x->is_storage)
			return true;
	}
	return false;
}

bool setup_invite(struct setup *s, const char *host, struct fault *why)
{
	struct setup_folder f = { .path = INSTALLED_DIR };
	struct installed_file *confs;
	struct buffer text = { 0 };
	bool ok;

	if (!setup_list_has(&s->hosts, host))
		return fault_set(why, FAULT_CLIENT, "%.200s is not in %s/plan; add it with `roost setup` first", host,
		                 s->dir);
	if (isatty(STDOUT_FILENO))
		return fault_set(why, FAULT_CLIENT,
		                 "the output contains secrets; pipe it into `ssh root@%s roost setup join`", host);
	if (!setup_folder_load(s, arena_printf(&s->arena, "%s/hosts/%s", s->dir, host), &f, &confs, why) ||
	    !add_setup_copy(s, &f, why))
		return false;
	if (!site_settings_read(s, why))
		return false;
	edits_print_remaining(s, stderr);
	buffer_addf(&text, INVITATION_START "%s%s", host, has_shared_settings(s) ? INVITATION_WITH_SETTINGS : "");
	for (size_t i = 0; i < f.count; i++) {
		buffer_addf(&text, "\n%s ", f.files[i].name);
		base64_encode(&text, f.files[i].content);
		if (f.files[i].previous.n > 0) {
			buffer_addf(&text, "\n%s" SITE_PREVIOUS_ENDING " ", f.files[i].name);
			base64_encode(&text, f.files[i].previous);
		}
	}
	buffer_add_str(&text, INVITATION_END);
	ok = fwrite(text.p, 1, text.n, stdout) == text.n && fflush(stdout) == 0;
	buffer_fini(&text);
	return ok || fault_errno(why, FAULT_OPERATOR, errno, "cannot write the invitation");
}

/* The lines between INVITATION_START and INVITATION_END. */
static char *read_invitation(struct setup *s, struct fault *why)
{
	struct buffer text = { 0 };
	char *lines = NULL;
	size_t n = 1;

	while (n > 0 && text.n <= INVITATION_MAX && !isatty(STDIN_FILENO)) {
		n = fread(buffer_reserve(&text, BUFSIZ), 1, BUFSIZ, stdin);
		text.n += n;
	}
	if (!bytes_starts(buffer_bytes(&text), BYTES_LIT(INVITATION_START)))
		(void)fault_set(why, FAULT_CLIENT, "standard input must be the output of `roost setup invite HOST`");
	else if (!bytes_ends(buffer_bytes(&text), BYTES_LIT(INVITATION_END)))
		(void)fault_set(why, FAULT_CLIENT, "the invitation is incomplete, or larger than %u MiB",
		                INVITATION_MAX >> 20);
	else
		lines = arena_str(&s->arena, bytes_from(bytes_make(text.p, text.n - strlen(INVITATION_END)),
		                                        strlen(INVITATION_START)));
	buffer_fini(&text);
	return lines;
}

static bool unpack_invitation_line(struct setup *s, char *line, struct fault *why)
{
	const char *name = strsep(&line, " ");
	struct buffer content = { 0 };
	bool ok = line != NULL && setup_is_name(name) && base64_decode(&content, bytes_of(line));

	ok = ok ? file_replace(arena_printf(&s->arena, INVITATION_DIR "/%s", name), buffer_bytes(&content), 0600, why)
	        : fault_set(why, FAULT_CLIENT, "the invitation is damaged");
	buffer_fini(&content);
	return ok;
}

/* The copy comes first, so that a host whose daemons fail to start can still follow the plan. */
static bool install_invited_copy(struct setup *s, struct fault *why)
{
	return site_copy_install(s, s->invited_copy, why) && plan_revision_read(s, why) &&
	       host_forget_applied(s, why) && host_leave_old_directory(s, why);
}

static bool start_invited_host(struct setup *s, struct fault *why)
{
	bool ok;

	s->starts_hosts = setup_read(s, INVITATION_DIR "/" SITE_COPY_FILE, &s->invited_copy, NULL);
	s->before_install = s->starts_hosts ? install_invited_copy : NULL;
	ok = setup_start(s, INVITATION_DIR, why);
	if (s->revision == NULL)
		return ok;
	ok = ok && (json_get_flag(plan_own_host(s), "maintenance") || host_note_applied(s, why));
	host_report(s, NULL);
	if (ok && !s->lacks_directory && setup_plan_read(s, why))
		(void)site_backups_save_files(s);
	return host_start_service(s, ok ? why : &(struct fault){ 0 }) && ok;
}

static bool unpack_and_start(struct setup *s, char *lines, struct fault *why)
{
	bool ok = store_remove_tree(INVITATION_DIR, 1, why) && file_make_dirs(INVITATION_DIR, 0700, why);

	for (char *line; ok && (line = strsep(&lines, "\n")) != NULL;)
		ok = unpack_invitation_line(s, line, why);
	ok = ok && start_invited_host(s, why);
	(void)store_remove_tree(INVITATION_DIR, 1, &(struct fault){ 0 });
	return ok;
}

bool setup_join(struct setup *s, struct fault *why)
{
	char *lines = read_invitation(s, why);
	char *heading = strsep(&lines, "\n");
	const char *host = strsep(&heading, " ");
	int lock;
	bool ok;

	if (host == NULL)
		return false;
	if (!setup_is_this_machine(s, host))
		return fault_set(why, FAULT_CLIENT,
		                 "the invitation is for %.200s, which does not resolve to an address of this machine; "
		                 "if it is the right one, add the name to /etc/hosts",
		                 host);
	s->dir = SETUP_SITE_DIR;
	if (!file_make_dirs(INSTALLED_DIR, 0755, why) ||
	    (setup_exists(s->dir) && !setup_lock_site(s, s->wait_s, why)) ||
	    !setup_lock_dir(INSTALLED_DIR "/.setup", &lock, why))
		return false;
	ok = unpack_and_start(s, lines, why) && (s->is_dry_run || programs_prove(s, why));
	file_close(&lock);
	return ok;
}
