/* program_templates.c - makes the files of other programs from the templates that are compiled in. */
#include <inttypes.h>
#include <string.h>

#include "embedded.h"
#include "file.h"
#include "program_clamav.h"
#include "program_settings.h"
#include "setup_mx.h"
#include "site_programs.h"

extern const struct embedded_file setup_files[];

/* The addresses in the site's domains as which the system account $$1 may send. */
static const char *local_senders(struct setup *s)
{
	if (strcmp(setup_site_domain(s), s->domain) == 0)
		return arena_printf(&s->arena, "$$1@%s", s->domain);
	return arena_printf(&s->arena, "$$1@%s $$1@%s", setup_site_domain(s), s->domain);
}

/* NULL: NAME is no variable, so the text stays as it is. */
static const char *template_variable(struct setup *s, struct bytes name, const char *host)
{
	const struct {
		const char *name, *value;
	} variables[] = {
		{ "CLAMAV_SOCKET", CLAMAV_SOCKET },
		{ "DOMAIN", s->domain },
		{ "FRONTEND_GROUP", s->roles == SETUP_ROLES_SEPARATE ? "roost-frontend" : "roost" },
		{ "HOST", host },
		{ "HTTP_BEHIND_PROXY", SETUP_HTTP_BEHIND_PROXY },
		{ "MAX_ATTACHMENTS", arena_printf(&s->arena, "%" PRIu64, program_settings_max_attachments(s, host)) },
		{ "MAX_MESSAGE", arena_printf(&s->arena, "%" PRIu64, program_settings_max_message(s, host)) },
		{ "MTA_LOGINS", SETUP_MTA_LOGINS },
		{ "MX_NAME", setup_is_address(setup_mx_name(s, host)) ? "$myhostname" : setup_mx_name(s, host) },
		{ "PUBLIC_NAME", s->public_names.at[0] },
		{ "SOCKETMAP", SETUP_SOCKETMAP },
		{ "USUAL_MAX_MESSAGE", NEW_SITE_MAX_MESSAGE },
		{ "VIRUS_SCANNER", clamav_is_planned(s) ? "clamav" : "none" },
		{ "WEBMAIL_STATUS", SETUP_WEBMAIL_STATUS },
	};

	for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
		if (bytes_equal_str(name, variables[i].name))
			return variables[i].value;
	}
	if (bytes_equal_str(name, "LOCAL_SENDERS"))
		return local_senders(s);
	return webmail_variable(s, name, host);
}

const char *setup_template(struct setup *s, const char *name, const char *host, struct fault *why)
{
	const struct embedded_file *file = embedded_find(setup_files, bytes_of(name));
	struct buffer text = { 0 };
	struct bytes rest;

	if (file == NULL) {
		(void)fault_set(why, FAULT_OPERATOR, "this build lacks the template %s", name);
		return NULL;
	}
	rest = file->content;
	for (size_t at; (at = bytes_find(rest, '@')) < rest.n;) {
		const struct bytes after = bytes_from(rest, at + 1);
		const size_t end = bytes_find(after, '@');
		const char *value = end < after.n ? template_variable(s, bytes_sub(after, 0, end), host) : NULL;

		buffer_add(&text, bytes_sub(rest, 0, at));
		buffer_add_str(&text, value != NULL ? value : "@");
		rest = value != NULL ? bytes_from(after, end + 1) : after;
	}
	buffer_add(&text, rest);
	return arena_adopt_str(&s->arena, &text);
}

/* The folder may still have the file of a program that has left the plan. */
static bool add_program_file(struct setup *s, struct setup_folder *f, const struct site_program *p, const char *name,
                             const char *host, struct fault *why)
{
	const char *text;

	if (p->is_planned != NULL && !p->is_planned(s))
		return !file_exists_in(f->path, name) || file_remove_in(f->path, name, why);
	text = (p->file_text != NULL ? p->file_text : setup_template)(s, name, host, why);
	return text != NULL && setup_folder_add(f, name, bytes_of(text), why);
}

bool programs_add_files(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	for (const struct site_program *p = site_programs; p->name != NULL; p++) {
		for (const struct program_file *file = p->files; file->name != NULL; file++) {
			if (!add_program_file(s, f, p, file->name, host, why))
				return false;
		}
	}
	return true;
}

bool programs_load_files(struct setup *s, struct setup_folder *f, const char *from, struct fault *why)
{
	for (const struct site_program *p = site_programs; p->name != NULL; p++) {
		for (const struct program_file *file = p->files; file->name != NULL; file++) {
			const char *path = arena_printf(&s->arena, "%s/%s", from, file->name);

			if (setup_exists(path) && !setup_folder_copy(s, f, file->name, path, why))
				return false;
		}
	}
	return true;
}
