/* cmd_top.c - `roost top`: the murder's health on a terminal, again every two seconds; into a pipe once. */
#include <langinfo.h>
#include <locale.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "clock.h"
#include "command.h"
#include "murder_health.h"
#include "terminal.h"
#include "top_screen.h"
#include "utc.h"

#define REDRAW_MS 2000

/* For the signal handler. */
static struct termios terminal_before;
static bool has_keyboard;

static void restore_terminal(void)
{
	static const char leave[] = "\033[0m\033[?7h\033[?25h\033[?1049l";
	ssize_t written = write(STDOUT_FILENO, leave, sizeof(leave) - 1);

	(void)written; /* a terminal that is gone needs nothing */
	if (has_keyboard)
		(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &terminal_before);
}

static void leave_top(int signo)
{
	restore_terminal();
	_exit(0);
}

/* Its second screen, without cursor and wrapping. The key q sends a signal, so that it works while daemons are asked.
 */
static void take_terminal(void)
{
	struct termios t;

	has_keyboard = tcgetattr(STDIN_FILENO, &terminal_before) == 0;
	(void)signal(SIGINT, leave_top);
	(void)signal(SIGQUIT, leave_top);
	(void)signal(SIGTERM, leave_top);
	t = terminal_before;
	t.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	t.c_cc[VMIN] = 1;
	t.c_cc[VQUIT] = 'q';
	t.c_cc[VSUSP] = _POSIX_VDISABLE;
	if (has_keyboard)
		(void)tcsetattr(STDIN_FILENO, TCSANOW, &t);
	(void)fputs("\033[?1049h\033[?25l\033[?7l", terminal_raw());
}

static bool locale_is_utf8(void)
{
	locale_t locale = newlocale(LC_CTYPE_MASK, "", (locale_t)0);
	bool is_utf8 = locale != (locale_t)0 && strcmp(nl_langinfo_l(CODESET, locale), "UTF-8") == 0;

	if (locale != (locale_t)0)
		freelocale(locale);
	return is_utf8;
}

/* As many lines of TEXT as fit, from *FIRST on, which is corrected if it lies too far down. */
static void show_lines(struct bytes text, size_t rows, size_t *first)
{
	size_t count = 0;

	for (size_t i = 0; i < text.n; i++)
		count += text.p[i] == '\n';
	if (*first + rows > count)
		*first = count > rows ? count - rows : 0;
	for (size_t i = 0; i < count && i < *first + rows; i++) {
		struct bytes line = bytes_sub(text, 0, bytes_find(text, '\n'));

		if (i >= *first)
			(void)fprintf(terminal_raw(), "\n\033[K%.*s", BYTES_FMT(line));
		text = bytes_from(text, line.n + 1);
	}
	(void)fputs(count < rows ? "\033[0m\n\033[J" : "\033[0m", terminal_raw());
	(void)fflush(terminal_raw());
}

struct top {
	struct health health;
	struct top_style style;
	int64_t seen_s;
	bool is_lost;
	size_t first_line;
};

static void redraw_top(struct top *t)
{
	struct winsize size = { 0 };
	struct buffer text = { 0 };
	char seen[UTC_TEXT];

	(void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
	t->style.columns = size.ws_col > 0 ? size.ws_col : 80;
	utc_text(t->seen_s, "%H:%M:%S UTC", seen);
	(void)fprintf(terminal_raw(), "\033[H\033[K\033[7m roost top  %s  q quits, j and k scroll \033[0m", seen);
	if (t->is_lost)
		buffer_addf(&text, "NO CONTACT with any daemon since %s\n", seen);
	else
		top_screen(&t->health, &t->style, &text);
	show_lines(buffer_bytes(&text), size.ws_row > 1 ? size.ws_row - 1u : 23, &t->first_line);
	buffer_fini(&text);
}

/* Show T until it is time to ask again. False: the terminal is gone. */
static bool show_top(struct top *t)
{
	struct pollfd keys = { .fd = has_keyboard ? STDIN_FILENO : -1, .events = POLLIN };
	char key;

	for (uint64_t now = clock_mono_ms(), end = now + REDRAW_MS; now < end; now = clock_mono_ms()) {
		redraw_top(t);
		if (poll(&keys, 1, (int)(end - now)) <= 0)
			break;
		if (read(STDIN_FILENO, &key, 1) != 1)
			return false;
		t->first_line += key == 'j';
		t->first_line -= key == 'k' && t->first_line > 0;
	}
	return !ferror(terminal_raw());
}

static void follow_murder(const struct config *config, struct top *t)
{
	struct health next;
	struct fault why;

	take_terminal();
	t->seen_s = clock_wall_s();
	while (show_top(t)) {
		t->is_lost = murder_health(config, &t->health, &next, &why) == MURDER_UNSEEN;
		if (t->is_lost)
			continue;
		health_fini(&t->health);
		t->health = next;
		t->seen_s = clock_wall_s();
	}
	restore_terminal();
}

static bool run_top(const struct args *a, struct fault *why)
{
	const struct config *config = a->config;
	const char *term = getenv("TERM");
	struct top t = { .style = { .columns = 100, .has_utf8 = locale_is_utf8() } };
	struct buffer text = { 0 };

	t.style.is_terminal = isatty(STDOUT_FILENO) && term != NULL && strcmp(term, "dumb") != 0;
	t.style.has_colour = t.style.is_terminal && getenv("NO_COLOR") == NULL;
	if (murder_health(config, NULL, &t.health, why) == MURDER_UNSEEN)
		return false;
	if (t.style.is_terminal) {
		follow_murder(config, &t);
	} else {
		top_screen(&t.health, &t.style, &text);
		(void)fwrite(text.p, 1, text.n, stdout);
	}
	buffer_fini(&text);
	health_fini(&t.health);
	return true;
}

/* clang-format off */
const struct cli_command roost_top = {
	.name = "top",
	.summary = "Watch the cluster live in a terminal",
	.description = "Shows problems, servers and frontends, and refreshes every two seconds until you press `q`. "
	               "If the output is a pipe, it prints once. Set `NO_COLOR` in the environment to turn off "
	               "colours. Scripts should use `roost status --json`.",
	.example = "roost top",
	.manual = "monitoring.md",
	.options = OPTIONS(OPTION_CLUSTER),
	.config = INSTALLED_VIEW,
	.effect = COMMAND_SHOWS,
	.run = run_top,
};
/* clang-format on */
