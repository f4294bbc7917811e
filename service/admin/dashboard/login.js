// The form that asks for the token of the admin port.

import { hasToken, setToken } from './api.js';
import { h } from './dom.js';

// Takes the token as it was copied: with blanks, a byte order mark or the word of the header before it.
const clean = (text) => text.trim().replace(/^(?:authorization:\s*)?bearer\s+/i, '');

export function login(entered) {
  const oninput = ({ target }) => {
    // fetch() would refuse other characters in a header.
    const isValid = /^[\x20-\x7e]+$/.test(clean(target.value));
    target.setCustomValidity(isValid ? '' : 'A token has only letters, digits and punctuation of ASCII.');
  };
  const onsubmit = (event) => {
    event.preventDefault();
    setToken(clean(event.target.elements.token.value));
    entered();
  };
  return h('form.card.login', { onsubmit },
    h('h2', null, 'This node needs a token'),
    h('p.muted', null, 'It is the first line of the file that QUERN_ADMIN_TOKEN_FILE names. This tab keeps it until you close the tab.'),
    hasToken() && h('p.bad', { role: 'alert' }, 'The node has refused the token.'),
    h('input', { 'name': 'token', 'type': 'password', 'aria-label': 'Token', 'required': '', 'autocomplete': 'off', oninput, 'created': (input) => input.focus() }),
    h('button', null, 'Continue'));
}
