/**
 * Modal: a dialog of the browser, which keeps the focus inside, closes on Escape, and gives the focus back.
 */
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';

interface Props {
  title: string;
  kind?: 'wide' | 'palette' | undefined;
  onClose: () => void;
  children: ComponentChildren;
}

export function Modal({ children, kind, onClose, title }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const [element, opener] = [dialog.current!, document.activeElement as HTMLElement | null];
    element.showModal();
    return () => {
      element.close();
      opener?.focus();
    };
  }, []);
  return (
    <dialog ref={dialog} class={kind} aria-label={title} onCancel={onClose}>
      {kind !== 'palette' && <h2>{title}</h2>}
      {children}
    </dialog>
  );
}
