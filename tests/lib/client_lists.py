"""The FETCH items with which mail clients list the messages of a folder. docs/internals/clients.md names the sources."""

ROUNDCUBE_FIELDS = "DATE FROM TO SUBJECT CONTENT-TYPE CC REPLY-TO LIST-POST DISPOSITION-NOTIFICATION-TO X-PRIORITY"


def with_fields(items: str, fields: str) -> str:
    return f"({items} BODY.PEEK[HEADER.FIELDS ({fields})])"


LISTS: dict[str, str] = {
    "Thunderbird": with_fields(
        "UID RFC822.SIZE FLAGS",
        "From To Cc Bcc Subject Date Message-ID Priority X-Priority References Newsgroups In-Reply-To Content-Type Reply-To"),
    "K-9": with_fields(
        "UID FLAGS INTERNALDATE RFC822.SIZE",
        "date subject from content-type to cc bcc reply-to message-id references in-reply-to list-post list-unsubscribe sender "
        "X-K9mail-Identity Chat-Version"),
    "Roundcube": with_fields("UID RFC822.SIZE FLAGS INTERNALDATE", ROUNDCUBE_FIELDS),
    "Apple Mail": with_fields(
        "INTERNALDATE UID RFC822.SIZE FLAGS",
        "date subject from to cc message-id in-reply-to references content-type x-priority x-uniform-type-identifier "
        "x-universally-unique-identifier list-id list-unsubscribe"),
    "NeoMutt": with_fields(
        "UID FLAGS INTERNALDATE RFC822.SIZE",
        "DATE FROM SENDER SUBJECT TO CC MESSAGE-ID REFERENCES CONTENT-TYPE CONTENT-DESCRIPTION IN-REPLY-TO REPLY-TO LINES "
        "LIST-POST LIST-SUBSCRIBE LIST-UNSUBSCRIBE X-LABEL X-ORIGINAL-TO"),
    "SOGo": with_fields("UID FLAGS ENVELOPE RFC822.SIZE BODYSTRUCTURE", "X-PRIORITY"),
}
