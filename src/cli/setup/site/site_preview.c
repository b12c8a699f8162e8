/* site_preview.c - shows the operator how files would change, before anything is changed. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "site_setup.h"

static bool has_secret_value(struct bytes key)
{
	return bytes_search(key, BYTES_LIT("password")) < key.n || bytes_search(key, BYTES_LIT("secret")) < key.n ||
	       bytes_search(key, BYTES_LIT("token")) < key.n || bytes_equal_str(key, "ticket_key");
}

/* Print the settings of the configuration TEXT that OTHER lacks. */
static void print_other_lines(struct setup *s, char sign, struct bytes text, struct bytes other)
{
	const char *known = arena_printf(&s->arena, "\n%.*s\n", BYTES_FMT(other));
	char *rest = arena_str(&s->arena, text);

	for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
		const struct bytes key = bytes_make(line, strcspn(line, ":"));

		if (line[0] == '\0' || line[0] == '#' || strstr(known, arena_printf(&s->arena, "\n%s\n", line)) != NULL)
			continue;
		if (has_secret_value(key))
			(void)printf("    %c %.*s: (not shown)\n", sign, BYTES_FMT(key));
		else
			(void)printf("    %c %s\n", sign, line);
	}
}

const char *site_preview_conflict(const struct setup *s)
{
	if (s->conflict == SETUP_KEEP)
		return "changed by you and by setup; yours stays";
	if (s->conflict == SETUP_REPLACE)
		return "changed by you and by setup; yours is replaced";
	return "changed by you and by setup; choose --keep or --replace";
}

void site_preview_folder(struct setup *s, const struct setup_folder *f)
{
	for (const struct setup_file *file = f->files; file < f->files + f->count; file++) {
		const char *path = setup_file_path(s, f, file);
		struct bytes present;

		if (file->action == SETUP_SAME || file->action == SETUP_EDITED)
			continue;
		(void)printf("%s: %s\n", path,
		             file->action == SETUP_NEW      ? "new"
		             : file->action == SETUP_UPDATE ? "changed"
		                                            : site_preview_conflict(s));
		if (file->path != NULL || !bytes_ends(bytes_of(file->name), BYTES_LIT(".conf")) ||
		    !setup_read(s, path, &present, NULL))
			continue;
		print_other_lines(s, '-', present, setup_file_next(file));
		print_other_lines(s, '+', setup_file_next(file), present);
	}
}

/* The record of Postfix's settings is written last, so an interrupted upgrade still counts. */
bool site_needs_upgrade(struct setup *s)
{
	struct bytes settings;

	return setup_read(s, INSTALLED_DIR "/.setup/postfix", &settings, NULL) &&
	       bytes_search(settings, BYTES_LIT("\nfilter_milter =")) == settings.n;
}

bool site_preview_confirm(struct fault *why)
{
	char answer[16] = "";

	if (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)) {
		(void)printf("\nMaking these changes.\n\n");
		return true;
	}
	(void)printf("\nMake these changes? [y/N] ");
	(void)fflush(stdout);
	return (fgets(answer, sizeof(answer), stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y')) ||
	       fault_set(why, FAULT_CLIENT, "nothing was changed");
}
