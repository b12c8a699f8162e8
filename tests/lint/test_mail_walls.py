"""What users can do with mail is in src/mail, in no protocol. The IMAP service is only one of its callers."""
import os
import re

from project import c_files, code_of, fail_on, includes, line_of, read

IMAP = "src/backend/imap"


def test_only_the_table_of_services_includes_the_imap_service():
    headers = {os.path.basename(name) for name in c_files(IMAP) if name.endswith(".h")}
    assert "imap_session.h" in headers
    fail_on([f"{name}:{line}: includes {header}; move what it needs to src/mail"
             for name in c_files("src/backend") if not name.startswith(IMAP + "/")
             for line, is_own, header in includes(name)
             if is_own and os.path.basename(header) in headers and (name, header) != ("src/backend/backend.c", "imap_session.h")])


def test_the_mail_layer_uses_no_protocol_and_no_role():
    uses = re.search(r"^  'mail': \[(.*)\],$", read("src/meson.build"), re.M)[1]
    assert not set(re.findall(r"'(\w+)'", uses)) & {"imap", "lmtp", "pop3", "managesieve", "session", "backend", "frontend"}


def test_the_backend_leaves_rights_and_new_messages_to_the_mail_layer():
    replacements = {"names_rights": "mail_rights", "acl_rights_of": "mail_rights", "acl_effective": "mail_rights",
                    "access_allows": "mail_check", "mime_blob_write": "new_message_prepare", "mailbox_object_id": "mail_mailbox_id"}
    found = []
    for name in c_files("src/backend"):
        code = code_of(read(name))
        found += [f"{name}:{line_of(code, m.start())}: call {replacements[m[1]]}() instead of {m[1]}()"
                  for m in re.finditer(r"\b(%s)\(" % "|".join(replacements), code)]
    fail_on(found)
