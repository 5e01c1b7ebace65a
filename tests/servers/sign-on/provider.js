// An OpenID provider on loopback that gives tokens to made-up people. Arguments: its port, and the address of the node whose console they
// sign in to. Each start makes a new key.
import { randomUUID } from 'node:crypto'
import { exportJWK, generateKeyPair } from 'jose'
import Provider from 'oidc-provider'

const port = Number(process.argv[2])
const people = {
  ann: { role: 'agent', team: 'finance' },
  otto: { role: ['guest', 'reader', 'operator'] },
  nobody: {},
}
const { privateKey } = await generateKeyPair('RS256', { extractable: true })
const key = { ...(await exportJWK(privateKey)), kid: randomUUID(), use: 'sig', alg: 'RS256' }

const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients: [
    ...Object.keys(people).map((name) => ({
      client_id: name,
      client_secret: 'a-secret-of-the-tests',
      grant_types: ['client_credentials'],
      redirect_uris: [],
      response_types: [],
      token_endpoint_auth_method: 'client_secret_post',
    })),
    {
      client_id: 'rapport',
      application_type: 'native',
      redirect_uris: [`http://${process.argv[3] || '127.0.0.1'}/console/sign-in/back`],
      token_endpoint_auth_method: 'none',
    },
  ],
  // Whoever types a name is that person.
  findAccount: (_, id) => ({ accountId: id, claims: () => ({ sub: id, ...people[id] }) }),
  claims: { openid: ['sub', 'role', 'team'], profile: [], email: [] },
  conformIdTokenClaims: false,
  jwks: { keys: [key] },
  features: {
    devInteractions: { enabled: true },
    clientCredentials: { enabled: true },
    resourceIndicators: {
      enabled: true,
      // urn:NAME makes a token for NAME.
      getResourceServerInfo: (_, indicator) => ({
        scope: '',
        audience: indicator.replace('urn:', ''),
        accessTokenFormat: 'jwt',
        jwt: { sign: { alg: 'RS256' } },
      }),
    },
  },
  extraTokenClaims: (_, token) => people[token.clientId],
})
provider.listen(port, '127.0.0.1', () => console.log('listening'))
