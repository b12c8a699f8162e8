/* program_start.c - installs the files of the other programs on this host, and starts their units. */
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "site_programs.h"

void programs_follow_upgrades(struct setup *s)
{
	const char *printed;
	struct fault why;

	if (s->is_dry_run || !setup_exists(INSTALLED_DIR "/" SETUP_POSTFIX_FILE))
		return;
	if ((printed = setup_run_script(s, "follow-upgrades", "--newest-php", &why)) == NULL)
		(void)printf("warning: %s\n", why.what);
	else if (printed[0] != '\0')
		(void)printf("%s\n", printed);
}

static bool folder_has_program(const struct setup_folder *f, const struct site_program *p)
{
	return setup_folder_find(f, p->files[0].name) != NULL;
}

static void place_program_file(struct setup *s, struct setup_folder *f, const struct program_file *wanted,
                               bool is_installed)
{
	size_t i = 0;

	while (i < f->count && strcmp(f->files[i].name, wanted->name) != 0)
		i++;
	if (i == f->count)
		return;
	f->files[i].path = program_local_name(s, wanted->path);
	f->files[i].group = wanted->group;
	if (!is_installed)
		memmove(&f->files[i], &f->files[i + 1], (--f->count - i) * sizeof(f->files[0]));
}

static const char *version_warning(struct setup *s, const struct site_program *p)
{
	const char *text = setup_run(s, SETUP_ARGS(p->executable, "--version"), NULL, NULL), *digits = "0123456789";
	const char *version = text != NULL ? text + strcspn(text, digits) : "";
	size_t length = strspn(version, digits);

	if (version[length] == '.')
		length += 1 + strspn(version + length + 1, digits);
	if (length > 0 && bytes_has_word(bytes_of(p->tested_versions), bytes_make(version, length)))
		return "";
	return arena_printf(&s->arena,
	                    "warning: Roost was not tested with %s %s (tested: %s). Check that mail arrives and is "
	                    "signed, or install Debian's package.\n",
	                    p->name,
	                    length > 0 ? arena_str(&s->arena, bytes_make(version, length)) : "of an unknown version",
	                    p->tested_versions);
}

void programs_place_files(struct setup *s, struct setup_folder *f, const char **missing_r)
{
	*missing_r = "";
	for (const struct site_program *p = site_programs; p->name != NULL; p++) {
		const bool is_installed = p->executable == NULL ||
		                          setup_find_program(s, program_local_name(s, p->executable)) != NULL;

		if (!is_installed && folder_has_program(f, p))
			*missing_r = arena_printf(&s->arena,
			                          "%swarning: %s is not installed. %s Run `apt-get install %s`, and "
			                          "repeat this command.\n",
			                          *missing_r, p->name, p->loss, p->packages);
		else if (p->tested_versions != NULL && folder_has_program(f, p))
			*missing_r = arena_printf(&s->arena, "%s%s", *missing_r, version_warning(s, p));
		for (const struct program_file *file = p->files; file->name != NULL; file++)
			place_program_file(s, f, file, is_installed);
	}
}

/* The rules for systemd-tmpfiles are applied while their program runs. */
bool programs_mark(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	for (const struct site_program *p = site_programs; p->name != NULL; p++) {
		if (setup_is_new(f, p->files[0].name) &&
		    !setup_unit_mark_for_start(s, program_local_name(s, p->unit), why))
			return false;
		for (const struct program_file *wanted = p->files; wanted->name != NULL; wanted++) {
			const struct setup_file *file = setup_folder_find(f, wanted->name);

			if (file != NULL && setup_file_changes(s, file) &&
			    strstr(wanted->path, "/tmpfiles.d/") == NULL &&
			    !setup_unit_mark(s, program_local_name(s, p->unit), why))
				return false;
		}
	}
	return true;
}

static bool await_program(struct setup *s, const struct site_program *p, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;

	while (p->address != NULL && !setup_answers(p->address, NULL) &&
	       !setup_unit_stays_stopped(s, program_local_name(s, p->unit))) {
		if (!setup_pause_until(end))
			return fault_set(
				why, FAULT_OPERATOR,
				"%s does not answer at %s; see `journalctl -u %s`, and repeat this command if it is still starting",
				p->name, p->address, p->unit);
	}
	return true;
}

static bool start_site_program(struct setup *s, const struct setup_folder *f, const struct site_program *p,
                               struct fault *why)
{
	const char *unit = program_local_name(s, p->unit);

	if (p->start != NULL)
		return p->start(s, f, why);
	if (p->prepare != NULL && !p->prepare(s, p, why))
		return false;
	if (!setup_unit_refresh(s, setup_unit_is_marked(s, unit) ? "restart" : "start", unit, why))
		return false;
	if (!await_program(s, p, why))
		return false;
	if (!setup_unit_unmark(s, unit, why))
		return false;
	setup_unit_print_state(s, unit);
	return true;
}

bool programs_start(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	for (const struct site_program *p = site_programs; p->name != NULL; p++) {
		if (folder_has_program(f, p) && !start_site_program(s, f, p, why))
			return false;
	}
	return true;
}
