"""Accounts for aioxmpp's end-to-end tests. Each test gets a new server, since the tests reuse the name of a room."""

import tempfile

import aioxmpp
from aioxmpp.e2etest.provision import AnyProvisioner
from prosody import Prosody
from world import XmppCluster

# The tests join rooms under these nicknames, and Stentor assigns the user id as the nickname.
USERS = ("firstwitch", "secondwitch", "thirdwitch", "fourthwitch", "fifthwitch")


class Provisioner(AnyProvisioner):
    def configure(self, section):
        super().configure(section)
        self.prosody, self.server = section.get("prosody"), None

    async def initialise(self):
        await self.setup()
        try:
            await super().initialise()
        finally:
            await self.teardown()

    async def setup(self):
        self.folder, self.users = tempfile.TemporaryDirectory(prefix="stentor-xmpp-"), iter(USERS)
        self.server = Prosody(self.folder.name, self.prosody, USERS) if self.prosody else XmppCluster()
        if not self.prosody:
            self.server.dev()

    async def teardown(self):
        await super().teardown()
        if self.server:
            self.server.close()
            self.folder.cleanup()
            self.server = None

    async def _make_client(self, logger):
        user = next(self.users)
        return aioxmpp.PresenceManagedClient(
            self._domain.replace(localpart=user),
            aioxmpp.make_security_layer(self.server.token(user, "aioxmpp"), no_verify=True),
            override_peer=[(*self.server.addresses["starttls"], aioxmpp.connector.STARTTLSConnector())],
            logger=logger,
        )
