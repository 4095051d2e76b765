/**
 * Lets one gesture activate one control, once. The rest of a double click or a held key would otherwise repeat a write,
 * run the lines after a failed one, or answer a confirmation that has only just opened.
 */

/** The usual limit of a double click. */
const DOUBLE_PRESS_MS = 500;

function drop(event: Event): void {
  if ((event.target as Element).closest('[data-repeatable]') !== null) return;
  event.preventDefault();
  event.stopPropagation();
}

export function ignoreRepeatedActivation(): void {
  /** Unless the user has changed some text since. */
  let previous: KeyboardEvent | undefined;
  const onKeyDown = (event: KeyboardEvent): void => {
    const isDouble =
      previous?.key === event.key &&
      previous.target === event.target &&
      event.timeStamp - previous.timeStamp < DOUBLE_PRESS_MS;
    previous = event.isComposing ? undefined : event;
    const activates =
      event.key === 'Enter' || (event.key === ' ' && event.target instanceof HTMLButtonElement);
    if (activates && (event.repeat || isDouble)) drop(event);
  };
  const onClick = (event: MouseEvent): void => {
    if (event.detail > 1 && (event.target as Element).closest('button') !== null) drop(event);
  };
  addEventListener('keydown', onKeyDown, true);
  addEventListener('click', onClick, true);
  addEventListener('input', () => (previous = undefined), true);
}
