/* script.h - runs an input as sessions of two new users at the frontend of site.h.
 *
 * A script is a series of steps. Each is one connection, and begins with the line "@@ SERVICE LOGIN [TEXT]". The
 * service is imap, lmtp, pop3, sieve or http, and the login is "-" for none. The following lines are sent with CRLF.
 * For http, they are a method and a path, header fields, an empty line and the body. The service "backend" is IMAP
 * as a frontend uses it for LOGIN, and "login" has the lines of login_text.h. These are replaced:
 *
 *	$A, $B      the names of the two users
 *	${PREFIX}   the word after the last PREFIX in the responses so far, such as an id or an ETag
 *	$[DATA$]    a literal with the right length
 *
 * TEXT must occur in the step's responses, so that a seed cannot lose its effect unnoticed. This does not apply under
 * libFuzzer. If TEXT begins with "...", the step is repeated until the rest occurs, to wait for background work.
 * The steps with a "+" before their service share a connection, which stays open during the others.
 * With FUZZ_VERBOSE in the environment, the responses are printed. */
#ifndef ROOST_TESTS_SCRIPT_H
#define ROOST_TESTS_SCRIPT_H

#include "../fuzz.h"

/* A step that gives $A a thread of three messages. The second has attachments. */
#define SCRIPT_MAIL \
	"@@ imap $A mail OK\nmail APPEND INBOX (\\Seen) $[From: \"Bob B.\" <$B@example.org>\n" \
	"To: team: $A@example.org, c@example.net;\nSubject: Lunch\nMessage-ID: <1@x>\n" \
	"Date: Mon, 5 Jan 2026 10:00:00 +0100\nDisposition-Notification-To: $B@example.org\n" \
	"List-Post: <mailto:l@x> (list)\n\nHello, shall we have lunch?\n" \
	"$] (\\Flagged work) $[From: =?iso-8859-1?q?J=F6rg?= <j@example.net>\nSubject: Re: [l] Lunch\n" \
	"Message-ID: <2@x>\nReferences: <0@x> <1@x>\nContent-Type: multipart/mixed; boundary=a\n\n--a\n" \
	"Content-Type: multipart/alternative; boundary=b\n\n--b\nContent-Type: text/plain; charset=latin1\n" \
	"Content-Transfer-Encoding: quoted-printable\n\n> lunch?\nCaf=E9 at noon\n--b\nContent-Type: text/html\n" \
	"\n<style>p{}</style><p>Caf&eacute; at <b>noon</b>\n--b--\n--a\nContent-Type: image/png\n" \
	"Content-ID: <i@x>\nContent-Language: en, de\n" \
	"Content-Disposition: attachment; filename*=utf-8''m%C3%A4p.png\nContent-Transfer-Encoding: base64\n\n" \
	"AAECAw==\n--a\nContent-Type: message/rfc822\n\nSubject: Menu\n\nSoup\n--a--\n$] $[Subject: Fwd: Lunch\n" \
	"In-Reply-To: <1@x>\nContent-Type: text/html\n\n<p>Hello &#228;<br>again\n$]\n"

/* Run the scripts BEFORE, INPUT and AFTER for the same users. The texts of BEFORE must also occur under libFuzzer. */
void script_run(const char *before, struct bytes input, const char *after);

#endif
