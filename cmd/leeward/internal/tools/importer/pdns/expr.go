package pdns

import (
	"cmp"
	"fmt"
)

// expr reads an expression.
func (p *parser) expr() (*expr, error) {
	if err := p.deeper(); err != nil {
		return nil, err
	}
	defer func() { p.depth-- }()
	t := p.next()
	switch {
	case t.kind == text || t.kind == number:
		return &expr{kind: t.kind, text: t.text}, nil
	case t == token{sign, "{"}:
		return p.table()
	case t.kind == name:
		e := &expr{kind: name, text: t.text}
		if next := p.peek(); next == (token{sign, "{"}) || next.kind == text { // a call with this alone
			arg, err := p.expr()
			e.call, e.args = true, []*expr{arg}
			return e, err
		}
		if !p.take(sign, "(") {
			return cmp.Or(p.variables[t.text], e), nil
		}
		e.call = true
		return e, p.args(e)
	}
	return nil, fmt.Errorf("unexpected %s", t)
}

// args reads the arguments of a call up to its end.
func (p *parser) args(e *expr) error {
	for !p.take(sign, ")") {
		if len(e.args) > 0 {
			if err := p.want(sign, ","); err != nil {
				return err
			}
		}
		a, err := p.expr()
		if err != nil {
			return err
		}
		e.args = append(e.args, a)
	}
	return nil
}

// table reads a table up to its end.
func (p *parser) table() (*expr, error) {
	e := &expr{kind: sign}
	for !p.take(sign, "}") {
		f, err := p.field()
		if err != nil {
			return nil, err
		}
		e.fields = append(e.fields, f)
		if !p.take(sign, ",") && !p.take(sign, ";") && p.peek() != (token{sign, "}"}) {
			return nil, fmt.Errorf("found %s, expected , or }", p.peek())
		}
	}
	return e, nil
}

// field reads KEY = value, [KEY] = value, or a value.
func (p *parser) field() (f field, err error) {
	if p.take(sign, "[") {
		key, err := p.expr()
		if err == nil {
			err = p.want(sign, "]")
		}
		if err == nil {
			err = p.want(sign, "=")
		}
		if err != nil {
			return f, err
		}
		f.key = key.text
	} else if len(p.tokens) > 1 && p.tokens[0].kind == name && p.tokens[1] == (token{sign, "="}) {
		f.key = p.next().text
		p.next()
	}
	f.value, err = p.expr()
	return f, err
}
